#include "fleet/client/unit.h"
#include "fleet/cmd/command.h"
#include "fleet/disk/disk.h"
#include "fleet/machine/found.h"
#include "fleet/trust/recovery_key.h"
#include "fleet/update/updater.h"

#define NEEDS_TOKEN "type 'stead vault login' as an administrator, or set VAULT_TOKEN"

struct options {
    bool change;
};

static const struct opt table[] = {
    OPT_BOOL("change", struct options, change,
             .help = "print a new key for this machine, and reboot to encrypt the disk with it"),
    OPT_END,
};

static int print_own(struct fleet *f, struct err *e)
{
    const char *key;
    const int r = recovery_key_read(f, &key, e);

    if (r == 0)
        puts(key);
    if (r == 0 && access(DISK_NEXT_KEY, F_OK) == 0)
        (void)fputs("The next boot changes this key. --change prints the new one again.\n", stderr);
    return r == -ENOENT ? err_say(e, ERR_CONFIG, "this machine has no encrypted data partition")
                        : r;
}

/* A quote is better evidence than the machine's word, but only required quotes are up to date. */
static const char *current_volume(const struct fleet *f, const struct machine *m)
{
    if (f->roster.settings.trust.required && m->tpm.volume)
        return m->tpm.volume;
    return m->volume ?: m->tpm.volume;
}

static const struct json *find_key(const struct json *keys, const char *volume)
{
    return volume ? json_get(keys, volume) : NULL;
}

static void print_key(struct fleet *f, const struct json *key)
{
    puts(text_printable(&f->a, text_copy(&f->a, key->text)));
}

static int print_deposited(struct fleet *f, const char *name, struct err *e)
{
    struct json *keys = NULL;
    int r = machine_check_name(name, e) ?: fleet_load_member(f, ROLE_SERVER, e);

    if (r < 0)
        return r;
    if (found_take_root_token(f, e) < 0)
        return err_say(e, ERR_CONFIG, "no machine may read another's key: " NEEDS_TOKEN);
    r = recovery_key_fetch(f, name, &keys, e);
    if (r < 0)
        return r == ERR_PERMISSION_DENIED ? err_say(e, r, "vault refuses this token: " NEEDS_TOKEN)
                                          : r;
    if (!keys->n)
        return err_say(e, ERR_NOT_FOUND, "vault has no recovery key of %s", name);
    const struct machine *m = roster_find_name(&f->roster, name);
    const struct json *current = find_key(keys, m ? current_volume(f, m) : NULL);
    const struct json *next = find_key(keys, m ? m->next_volume : NULL);
    if (!current) {
        if (keys->n > 1)
            fprintf(stderr, "%s has had several volumes, so try each key.\n", name);
        json_each (key, keys)
            print_key(f, key);
        return 0;
    }
    print_key(f, current);
    if (next && next != current) {
        fprintf(stderr,
                "%s has not reported the end of a change of its key. The first key is current "
                "until its reboot, and the second one from then on.\n",
                name);
        print_key(f, next);
    }
    return 0;
}

/* A second call in the same boot takes the same new key, which the TPM may hold already. */
static int prepare_change(struct fleet *f, struct err *e)
{
    char text[DISK_KEY_CHARS + 1];
    struct disk_key current, next;
    int r = disk_read_key(DISK_NEXT_KEY, &next, e);
    const bool is_new = r == -ENOENT;

    if (is_new)
        crypto_random(&next, sizeof next);
    else if (r < 0)
        return r;
    r = disk_read_key(OS_RECOVERY_KEY_FILE, &current, e) ?: fleet_load(f, e);
    if (r == 0 && f->stage != STAGE_NONE)
        r = fleet_load_member(f, ROLE_WORKER, e) ?: recovery_key_announce(f, &current, &next, e);
    if (r < 0)
        return err_wrap(e, r, "vault must have the new key first");
    /* The operator gets the key before anything depends on it. */
    if (puts(disk_key_format(&next, text)) < 0 || fflush(stdout) != 0)
        return err_set(e, -errno, "print the new key");
    if (!is_new)
        return 0;
    return disk_request_reencryption(&current, &next, e)
               ?: fleet_write_file(f, DISK_NEXT_KEY, text_fmt(&f->a, "%s\n", text), 0400, NULL, e);
}

static int change(struct fleet *f, struct err *e)
{
    cleanup_close int lock = fleet_lock(UPDATER_LOCK, UPDATER_LOCK_WAIT_MS, e);
    struct updater u;
    int r = lock < 0 ? lock : updater_load(f, &updater_system, &u, e);

    r = r ?: updater_check_key_change(&u, e) ?: prepare_change(f, e);
    r = r ?: updater_request_key_change(&u, e);
    if (r == 0)
        (void)fputs("This is the new key. Store it away from this machine, not on its disk.\n"
                    "The old key works until the next boot, which rewrites the data partition\n"
                    "and can take hours. locksmithd reboots the machine in its turn, or you can.\n",
                    stderr);
    return r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;

    if (args[0] && args[1])
        return err_say(e, ERR_USAGE, "expected at most one NAME");
    if (o->change && args[0])
        return err_say(e, ERR_USAGE, "--change takes no NAME: type it on the machine itself");
    if (o->change)
        return unit_check_system(e) ?: change(f, e);
    return args[0] ? print_deposited(f, args[0], e) : print_own(f, e);
}

const struct command command_trust_recovery_key = {
    "trust recovery-key",
    "[NAME]",
    "Prints the key that opens this machine's encrypted disk without its TPM. On a server, with an "
    "administrator's VAULT_TOKEN, it can print NAME's from vault.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = -1,
    .run = run,
    .anywhere = true,
};
