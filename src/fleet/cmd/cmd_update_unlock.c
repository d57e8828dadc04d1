/* stead update unlock: the initrd's step that creates, converts or opens the data partition. */
#include "cli/ask.h"
#include "fleet/cmd/command.h"
#include "fleet/disk/disk.h"
#include "fleet/trust/prover.h"
#include "fleet/update/updater.h"

#define NEW_HEADER DISK_FILE("header")
/* The time limit of the prompt for the recovery key. After it the process dies and the machine
 * reboots, which ends a trial boot and cures a transient fault. */
#define PROMPT_S 300

struct unlock {
    struct fleet *f;
    struct tpm *tpm; /* NULL if the machine has no TPM. */
    struct disk_secret secret;
};

static void say(const char *text)
{
    fprintf(stderr, "stead initrd: %s\n", text);
}

static int write_line(struct fleet *f, const char *path, const char *text, struct err *e)
{
    return fleet_write_file(f, path, text_fmt(&f->a, "%s\n", text), 0644, NULL, e);
}

/* Seals the disk's key and unseals it once as a test, so that no data depends on a key that the TPM
 * cannot give back. */
static int seal(struct unlock *u, const char *path, struct err *e)
{
    return disk_seal(u->f, u->tpm, path, &u->secret, e)
               ?: disk_unseal(u->f, u->tpm, path, &(struct disk_secret){0}, e);
}

static int make_key(struct unlock *u, struct err *e)
{
    crypto_random(&u->secret.key, sizeof u->secret.key);
    return disk_publish_key(u->f, &u->secret.key, e);
}

static int create(struct unlock *u, struct err *e)
{
    int r = disk_check_boot(e) ?: make_key(u, e);

    if (r < 0)
        return r;
    say("making the encrypted data partition");
    r = disk_create(u->f, &u->secret.key, e) ?: seal(u, DISK_DATA, e);
    return r ?: disk_erase_first_files(e) ?: disk_bind(u->tpm, &u->secret.key, e);
}

/* Counts the installed releases, and gives the largest root image of those that encrypt. */
static int read_slots(struct unlock *u, unsigned *ret_releases, uint64_t *ret_root_size,
                      struct err *e)
{
    *ret_releases = 0;
    *ret_root_size = 0;
    for (enum slot slot = 0; slot < SLOTS; slot++) {
        struct release release = {0};
        const int r = slot_read(u->f, UPDATER_OS_DIR, slot, &release, e);
        if (r < 0 && r != ERR_NOT_FOUND)
            return r;
        *ret_releases += r == 0;
        if (release.generation)
            *ret_root_size = MAX(*ret_root_size, release.images[IMAGE_ROOT].size);
    }
    return 0;
}

/* Begins to encrypt a plain partition, but only once the other slot is empty, because an older
 * release could not read the result. Until then it only tests the sealing, so that a trial boot
 * reveals an unfit TPM, and returns -EAGAIN. */
static int begin_conversion(struct unlock *u, struct err *e)
{
    uint64_t root_size;
    unsigned releases;
    int r = read_slots(u, &releases, &root_size, e);

    r = r ?: disk_check_boot(e) ?: disk_check_room(u->f, root_size, e);
    u->secret.converting = true;
    r = r ?: make_key(u, e) ?: disk_make_header(u->f, &u->secret.key, NEW_HEADER, e);
    r = r ?: seal(u, NEW_HEADER, e) ?: releases == 1 ? 0 : -EAGAIN;
    if (r == 0)
        say("checking that all of the data partition can be read");
    r = r ?: disk_check_sectors(e) ?: disk_attach_header(u->f, NEW_HEADER, e);
    (void)unlink(NEW_HEADER);
    return r;
}

/* Boots with the unencrypted partition, and records a warning. obstacle says why it cannot be
 * encrypted, or is NULL if the encryption is only postponed. */
static int stay_plain(struct unlock *u, const char *obstacle, struct err *e)
{
    const char *warning =
        obstacle ? text_fmt(&u->f->a, "the data partition cannot be encrypted: %s", obstacle)
                 : "the data partition will be encrypted at the first reboot after this release "
                   "has been kept";
    uint8_t value[SHA256_BYTES];
    int r = disk_measure(u->tpm, NULL, value, e) ?: fleet_remove_file(OS_RECOVERY_KEY_FILE, e);

    say(warning);
    if (r == 0 && obstacle)
        r = write_line(u->f, DISK_OBSTACLE, warning, e);
    return r ?: write_line(u->f, OS_DISK_WARNING_FILE, warning, e);
}

/* A request erases the other slot, so a second release means that the machine has gone on with its
 * old key. That release might not understand a partition that has two keys. */
static bool has_later_release(struct unlock *u)
{
    struct err ignored = {0};
    unsigned releases;
    bool marked;

    if (disk_is_marked(&marked, &ignored) < 0 || marked)
        return false;
    return read_slots(u, &releases, &(uint64_t){0}, &ignored) == 0 && releases > 1;
}

/* Changes the volume's key to the one in u->secret, if the disk has a request for that. If the
 * change cannot begin, the secret gets the old key back. */
static int reencrypt(struct unlock *u, struct err *e)
{
    struct disk_key *key = &u->secret.key, old_key;
    int r = disk_find_reencryption(key, &old_key, e);

    /* A journal that cannot be read does not lock a whole volume, and disk_open refuses any other.
     */
    if (r < 0 && r != ERR_NOT_FOUND)
        say(e->msg);
    if (r < 0)
        return 0;
    if (has_later_release(u))
        return err_say(e, ERR_NOT_TRUSTED,
                       "the change to this key was abandoned, so the old key is current");
    /* A TPM that is bound to the new key shows that somebody has put back an earlier disk. */
    if (u->tpm)
        r = disk_check_binding(u->tpm, &old_key, &(bool){false}, e) ?: disk_unbind(u->tpm, e);
    if (r < 0)
        return r;
    say("changing the recovery key of the data partition; a power cut does no harm");
    r = disk_publish_key(u->f, key, e) ?: disk_reencrypt(u->f, key, e);
    if (r != DISK_NOT_BEGUN)
        return r;
    const char *warning = text_fmt(&u->f->a, "the recovery key was not changed: %s", e->msg);
    say(warning);
    *key = old_key;
    return write_line(u->f, DISK_OBSTACLE, warning, e)
               ?: write_line(u->f, OS_DISK_WARNING_FILE, warning, e);
}

/* Asks for the recovery key at the console. The update service later seals the key again, after the
 * initrd has checked that this release was not retired. */
static int recover(struct unlock *u, const char *reason, struct err *e)
{
    struct disk_key *key = &u->secret.key;
    const char *warning = text_fmt(&u->f->a, "this boot has needed the recovery key: %s", reason);
    int r;

    say(text_fmt(&u->f->a, "the data partition stays locked: %s", reason));
    say("if you do not know why, check the firmware's settings before you type anything");
    say("in a fleet, 'stead trust recovery-key NAME' on a server prints this machine's key");
    do {
        (void)alarm(PROMPT_S);
        cleanup_free char *typed = ask_secret("Recovery key, or Enter to reboot: ");
        (void)alarm(0);
        if (!*typed)
            return err_say(e, ERR_CANCELED, "no recovery key was given");
        if (disk_key_parse(slice_str(typed), key))
            r = reencrypt(u, e) ?: disk_open(u->f, key, e);
        else
            r = err_say(e, ERR_NOT_TRUSTED, "a recovery key has 32 of the digits 0-9 and a-f");
        if (r == ERR_NOT_TRUSTED)
            say(e->msg);
    } while (r == ERR_NOT_TRUSTED);
    if (r == 0 && u->tpm)
        r = disk_check_binding(u->tpm, key, &(bool){false}, e);
    r = r ?: disk_publish_key(u->f, key, e) ?: write_line(u->f, DISK_RECOVERED, "", e);
    if (r < 0 || access(DISK_OBSTACLE, F_OK) == 0)
        return r;
    return write_line(u->f, OS_DISK_WARNING_FILE, warning, e);
}

/* Opens the volume with a new key that the TPM has unsealed. The TPM stays unbound until that key
 * is sealed without the right to reencrypt. */
static int open_with_new_key(struct unlock *u, struct err *e)
{
    const struct disk_key *key = &u->secret.key;
    int r = disk_unbind(u->tpm, e) ?: reencrypt(u, e) ?: disk_open(u->f, key, e);

    /* If the request was damaged, the volume still has the old key. */
    if (r == ERR_NOT_TRUSTED)
        return recover(u, "the change of its key cannot go on, so try the old key", e);
    u->secret.reencrypting = false;
    r = r ?: disk_publish_key(u->f, key, e);
    /* If a power cut has kept the request from incrementing the TPM's counter, only a second
     * sealing revokes its sealed key. */
    r = r ?: seal(u, DISK_DATA, e) ?: seal(u, DISK_DATA, e);
    return r ?: disk_bind(u->tpm, key, e);
}

static int open_encrypted(struct unlock *u, struct err *e)
{
    const struct disk_key *key = &u->secret.key;
    bool bound = false;

    if (!u->tpm || disk_unseal(u->f, u->tpm, DISK_DATA, &u->secret, e) < 0)
        return recover(u, text_fmt(&u->f->a, "%s", u->tpm ? e->msg : DISK_NO_TPM), e);
    if (u->secret.reencrypting)
        return open_with_new_key(u, e);
    int r = disk_check_binding(u->tpm, key, &bound, e) ?: disk_publish_key(u->f, key, e);
    const bool is_unbound = r == 0 && !bound;
    if (r == 0 && u->secret.converting) {
        say("encrypting the data partition; a power cut does no harm");
        r = disk_convert(u->f, e);
        u->secret.converting = false;
    }
    r = r ?: disk_open(u->f, key, e);
    /* This happens after a power cut in a change of the key that was begun at the console. */
    if (r == ERR_NOT_TRUSTED && is_unbound)
        return recover(u, "the TPM's key does not open it, so try a newer key", e);
    /* The TPM is bound to the volume last, so a binding proves that no sealed key for a conversion
     * works any longer. */
    return r < 0 || bound ? r : seal(u, DISK_DATA, e) ?: disk_bind(u->tpm, key, e);
}

static int unlock(struct unlock *u, struct err *e)
{
    uint8_t value[SHA256_BYTES];
    enum disk_content content;
    int r = disk_probe(&content, e);

    if (r == 0 && content != DISK_ENCRYPTED)
        r = u->tpm ? disk_check_binding(u->tpm, NULL, &(bool){false}, e)
                   : err_say(e, ERR_CONFIG, "this release encrypts the disk, but " DISK_NO_TPM);
    if (r == 0 && content == DISK_PLAIN && (r = begin_conversion(u, e)) < 0)
        return stay_plain(u, r == -EAGAIN ? NULL : e->msg, e);
    r = r ?: content == DISK_NEW ? create(u, e) : open_encrypted(u, e);
    r = r ?: disk_measure(u->tpm, &u->secret.key, value, e);
    return r
               ?: write_line(u->f, OS_VOLUME_FILE,
                             text_hex(&u->f->a, slice_of(value, sizeof value)), e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    cleanup_tpm struct tpm *tpm = NULL;

    if (access(DISK_FILE("locked"), F_OK) < 0)
        return err_say(e, ERR_CONFIG, "only the initrd of a release runs this command");
    /* A TPM that cannot be used stops the boot. If it recovered later in this boot, it would still
     * give the disk's key to anybody. */
    if (disk_boot_has_tpm() &&
        (tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e) < 0 || disk_save_pcrs(tpm, e) < 0))
        return err_wrap(e, e->code,
                        "to boot with the recovery key, disable the failing TPM in the firmware");
    return unlock(&(struct unlock){f, tpm}, e) ?: fleet_remove_file(DISK_FILE("locked"), e);
}

const struct command command_update_unlock = {
    "update unlock",
    .help = "Opens the encrypted data partition with the TPM, or asks for its recovery key. The "
            "initrd of a release that was built with --encrypt runs it.\n",
    .run = run,
    .anywhere = true,
};
