#include "tpm/seal.h"

#include "base/file.h"
#include "fleet/disk/disk.h"
#include "fleet/trust/prover.h"
#include "fleet/trust/secure_boot.h"
#include "fleet/update/release.h"
#include "tpm/counter.h"

/* The NV indexes, in the range of the TPM's owner. Their last three bytes spell "dsk" and "vol". */
#define COUNTER_INDEX 0x0164736b
#define LABEL_INDEX   0x01766f6c

/* systemd-stub extends PCRs 12 and 13 by whatever it adds to a release, so the seal requires them
 * to be zero, and PCR 14 too. */
#define PCRS_READ  (1U << PCR_SECURE_BOOT | 1U << PCR_KERNEL_IMAGE)
#define PCRS_ADDED (1U << 12 | 1U << 13)
/* Each seal requires these PCRs, and also that of its disk_target. */
#define PCRS_SEALED (1U << PCR_KERNEL_IMAGE | PCRS_ADDED | 1U << TPM_PCR_VOLUME)
#define PCRS_SAVED  (PCRS_READ | PCRS_ADDED | 1U << PCR_FIRMWARE | 1U << PCR_BOOT_PROGRAMS)

/* LUKS2 takes no token during a conversion, so the sealed keys lie behind its key slots. The copies
 * are written in turn, and a power cut spoils at most one. Each target has its own blocks, and
 * earlier releases read only those of the first. */
#define SEALED_OFFSET (15 * DISK_MIB)
#define SEALED_BYTES  4096
#define SEALED_COPIES 2
#define SEALED_BLOCKS ((size_t)SEALED_COPIES * DISK_TARGETS_MAX)

#define SAVED_PCRS    DISK_FILE("pcrs")
#define SECURE_BOOT   DISK_FILE("efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c")
#define STUB_MEASURED DISK_FILE("efivars/StubPcrKernelImage-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f")

bool disk_boot_has_tpm(void)
{
    return access(STUB_MEASURED, F_OK) == 0 || errno != ENOENT;
}

int disk_save_pcrs(struct tpm *tpm, struct err *e)
{
    struct tpm_pcrs pcrs;
    int r = tpm_read_pcrs(tpm, PCRS_SAVED, &pcrs, e);

    if (r == 0 && (r = file_write(AT_FDCWD, SAVED_PCRS, slice_of(&pcrs, sizeof pcrs), 0400)) < 0)
        return err_set(e, r, "write " SAVED_PCRS);
    return r;
}

int disk_load_pcrs(struct tpm_pcrs *ret, struct err *e)
{
    *ret = (struct tpm_pcrs){0};
    return disk_boot_has_tpm() ? disk_read(SAVED_PCRS, 0, ret, sizeof *ret, e)
                               : err_say(e, ERR_CONFIG, DISK_NO_TPM);
}

int disk_check_release(const uint8_t pcr[SHA256_BYTES], struct err *e)
{
    struct tpm_pcrs pcrs;

    if (!disk_boot_has_tpm())
        return 0;
    const int r = disk_load_pcrs(&pcrs, e);
    if (r == 0 && memcmp(pcrs.value[PCR_KERNEL_IMAGE], pcr, SHA256_BYTES) != 0)
        return err_say(e, ERR_NOT_TRUSTED,
                       "the TPM has measured another release than the slot's manifest describes");
    return r;
}

int disk_check_boot(struct err *e)
{
    uint8_t variable[5] = {0}; /* An EFI variable begins with four bytes of attributes. */
    struct tpm_pcrs pcrs;
    int r = disk_read(SECURE_BOOT, 0, variable, sizeof variable, e);

    if (r == -ENOENT || (r == 0 && variable[4] != 1))
        return err_say(e, ERR_CONFIG, "Secure Boot is off; enable it in the firmware's settings");
    r = r ?: disk_load_pcrs(&pcrs, e);
    if (r == 0 && tpm_pcrs_measured(&pcrs) & PCRS_ADDED)
        return err_say(
            e, ERR_CONFIG,
            "the boot partition or the firmware has added a command line, credentials "
            "or extensions to the release; the partition must hold only its program in EFI/BOOT");
    pcrs.mask = PCRS_READ | PCRS_ADDED;
    return r ?: tpm_pcrs_check_measured(&pcrs, PCRS_READ, e);
}

static const char *hex_of(struct fleet *f, const struct tpm_state *state, unsigned pcr)
{
    return text_hex(&f->a, slice_of(state->pcrs.value[pcr], SHA256_BYTES));
}

/* Gives the PCR values under which the running release's initrd unseals the key. */
static int read_state(struct tpm_state *ret, struct err *e)
{
    *ret = (struct tpm_state){.counter = COUNTER_INDEX};
    return disk_check_boot(e) ?: disk_load_pcrs(&ret->pcrs, e);
}

static int seal_one(struct fleet *f, struct tpm *tpm, const struct tpm_state *state,
                    const struct disk_secret *secret, struct json *keys, struct err *e)
{
    uint8_t policy[SHA256_BYTES], bytes[TPM_SEAL_KEY_BYTES] = {0};
    struct tpm_sealed sealed = {0};

    memcpy(bytes, secret->key.bytes, DISK_KEY_BYTES);
    bytes[DISK_KEY_BYTES] = secret->converting;
    bytes[DISK_KEY_BYTES + 1] = secret->reencrypting;
    const int r = tpm_counter_policy_digest(tpm, state, policy, e)
                      ?: tpm_seal(tpm, policy, bytes, &sealed, e);
    explicit_bzero(bytes, sizeof bytes);
    json_set_cstr(keys, hex_of(f, state, PCR_KERNEL_IMAGE),
                  json_cstr(&f->a, text_base64(&f->a, slice_of(sealed.p, sealed.n))));
    return r;
}

static const char *member_for(unsigned pcr)
{
    assert(pcr == PCR_SECURE_BOOT || pcr == PCR_BOOT_PROGRAMS);
    return pcr == PCR_SECURE_BOOT ? "pcr7" : "pcr4";
}

static uint64_t block_offset(size_t index)
{
    return SEALED_OFFSET + index * SEALED_BYTES;
}

/* Fills a block of zeros with the sealed keys for the target's releases. */
static int seal_target(struct fleet *f, struct tpm *tpm, struct tpm_state *state,
                       const struct disk_secret *secret, const struct disk_target *target,
                       char block[SEALED_BYTES], struct err *e)
{
    struct json *keys = json_obj(&f->a);
    int r = 0;

    state->pcrs.mask = PCRS_SEALED | 1U << target->pcr;
    memcpy(state->pcrs.value[target->pcr], target->value, SHA256_BYTES);
    for (size_t i = 0; r == 0 && i < target->n_releases; i++) {
        memcpy(state->pcrs.value[PCR_KERNEL_IMAGE], target->releases[i], SHA256_BYTES);
        r = tpm_pcrs_check_measured(&state->pcrs, 1U << target->pcr, e)
                ?: seal_one(f, tpm, state, secret, keys, e);
    }
    struct json *all =
        text_object(&f->a, member_for(target->pcr), hex_of(f, state, target->pcr), NULL);
    json_set_cstr(all, "counter", json_i64(&f->a, (int64_t)state->counter_max));
    json_set_cstr(all, "keys", keys);
    const struct slice text = json_text(&f->a, all);
    assert(text.n < SEALED_BYTES);
    memcpy(block, text.p, text.n);
    return r;
}

static int seal_targets(struct fleet *f, struct tpm *tpm, const char *path,
                        const struct disk_secret *secret, const struct disk_target *targets,
                        size_t n, struct err *e)
{
    cleanup_free char *blocks = xcalloc(SEALED_BLOCKS, SEALED_BYTES);
    struct tpm_state state;
    int r = read_state(&state, e) ?: tpm_counter_read(tpm, COUNTER_INDEX, &state.counter_max, e);

    assert(n > 0 && n <= DISK_TARGETS_MAX && targets[0].pcr == PCR_SECURE_BOOT);
    /* The new sealed keys work both before and after the TPM's counter is incremented, and the old
     * ones only before. */
    state.counter_max++;
    for (size_t i = 0; r == 0 && i < n; i++)
        r = seal_target(f, tpm, &state, secret, &targets[i], blocks + i * SEALED_BYTES, e);
    for (size_t copy = 0; copy < SEALED_COPIES; copy++)
        for (size_t i = 0; r == 0 && i < n; i++)
            r = disk_write(path, block_offset(i * SEALED_COPIES + copy),
                           slice_of(blocks + i * SEALED_BYTES, SEALED_BYTES), e);
    /* The blocks of former targets are erased, because they would look like keys that work. */
    const size_t used = n * SEALED_COPIES;
    memset(blocks, 0, n * SEALED_BYTES);
    r = r
            ?: disk_write(path, block_offset(used),
                          slice_of(blocks, (SEALED_BLOCKS - used) * SEALED_BYTES), e);
    return r ?: tpm_counter_increment(tpm, COUNTER_INDEX, e);
}

int disk_seal(struct fleet *f, struct tpm *tpm, const char *path, const struct disk_secret *secret,
              struct err *e)
{
    struct disk_target present = {PCR_SECURE_BOOT, .n_releases = 1};
    struct tpm_pcrs pcrs;
    const int r = disk_load_pcrs(&pcrs, e);

    memcpy(present.value, pcrs.value[PCR_SECURE_BOOT], SHA256_BYTES);
    memcpy(present.releases[0], pcrs.value[PCR_KERNEL_IMAGE], SHA256_BYTES);
    return r ?: seal_targets(f, tpm, path, secret, &present, 1, e);
}

int disk_read_counter(int64_t *ret, struct err *e)
{
    cleanup_tpm struct tpm *tpm = NULL;
    uint64_t value = 0;
    const int r = tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e)
                      ?: tpm_counter_read(tpm, COUNTER_INDEX, &value, e);

    *ret = (int64_t)value;
    return r;
}

static int read_block(struct fleet *f, const char *path, size_t index, struct json **ret,
                      struct err *e)
{
    char block[SEALED_BYTES];
    const int r = disk_read(path, block_offset(index), block, sizeof block, e);

    if (r < 0)
        return r;
    const char *text = text_copy(&f->a, slice_of(block, strnlen(block, sizeof block)));
    if (json_parse_object(&f->a, slice_str(text), ret, e) < 0)
        return err_say(e, ERR_NOT_TRUSTED, "the partition has no sealed key");
    return 0;
}

/* Whether the block claims to have a key for these values of that PCR and of PCR 11. */
static bool is_for(struct fleet *f, const struct json *block, const struct tpm_state *state,
                   unsigned pcr)
{
    return slice_eq_str(json_get_str(block, member_for(pcr)), hex_of(f, state, pcr)) &&
           json_get(json_get(block, "keys"), hex_of(f, state, PCR_KERNEL_IMAGE));
}

bool disk_has_key(struct fleet *f, unsigned pcr, const uint8_t value[SHA256_BYTES],
                  const uint8_t release[SHA256_BYTES])
{
    struct tpm_state state = {0};
    struct json *block = NULL;

    memcpy(state.pcrs.value[pcr], value, SHA256_BYTES);
    memcpy(state.pcrs.value[PCR_KERNEL_IMAGE], release, SHA256_BYTES);
    for (size_t i = 0; i < SEALED_BLOCKS; i++)
        if (read_block(f, DISK_DATA, i, &block, NULL) == 0 && is_for(f, block, &state, pcr))
            return true;
    return false;
}

/* Only the TPM decides whether the key is unsealed. The other checks here serve to explain a
 * refusal. */
static int unseal_copy(struct fleet *f, struct tpm *tpm, const struct json *all, unsigned pcr,
                       struct tpm_state *state, struct disk_secret *ret, struct err *e)
{
    uint8_t bytes[TPM_SEAL_KEY_BYTES] = {0};
    struct tpm_sealed sealed;
    const struct slice found =
        text_member_base64(&f->a, json_get(all, "keys"), hex_of(f, state, PCR_KERNEL_IMAGE));
    if (!found.n || found.n > sizeof sealed.p)
        return err_say(e, ERR_NOT_TRUSTED,
                       "the key is not sealed for this release, which was ended or never "
                       "installed here");
    if (!is_for(f, all, state, pcr))
        return err_say(e, ERR_NOT_TRUSTED,
                       "the firmware's Secure Boot keys have changed, or this is another machine");
    sealed.n = found.n;
    memcpy(sealed.p, found.p, found.n);
    state->pcrs.mask = PCRS_SEALED | 1U << pcr;
    state->counter_max = (uint64_t)json_get_i64(all, "counter", 0);
    const int r = tpm_unseal(tpm, &sealed, state, bytes, e);
    memcpy(ret->key.bytes, bytes, DISK_KEY_BYTES);
    ret->converting = bytes[DISK_KEY_BYTES];
    ret->reencrypting = bytes[DISK_KEY_BYTES + 1];
    explicit_bzero(bytes, sizeof bytes);
    return r;
}

int disk_unseal(struct fleet *f, struct tpm *tpm, const char *path, struct disk_secret *ret,
                struct err *e)
{
    struct tpm_state state;
    int r = read_state(&state, e);

    if (r < 0)
        return r;
    for (size_t i = 0; i < SEALED_BLOCKS; i++) {
        /* The first target explains a refusal, unless a later one is for this boot. */
        const bool is_first = i < SEALED_COPIES;
        struct json *block = NULL;
        const int readable = read_block(f, path, i, &block, is_first ? e : NULL);
        if (readable < 0) {
            r = is_first ? readable : r;
            continue;
        }
        const unsigned pcr =
            json_get(block, member_for(PCR_BOOT_PROGRAMS)) ? PCR_BOOT_PROGRAMS : PCR_SECURE_BOOT;
        if (is_first || is_for(f, block, &state, pcr))
            r = unseal_copy(f, tpm, block, pcr, &state, ret, e);
        if (r == 0)
            break;
    }
    return r;
}

int disk_measure(struct tpm *tpm, const struct disk_key *key, uint8_t ret[SHA256_BYTES],
                 struct err *e)
{
    uint8_t digest[SHA256_BYTES];

    disk_key_measurement(key, digest, ret);
    return tpm ? tpm_extend_pcr(tpm, TPM_PCR_VOLUME, digest, e) : 0;
}

int disk_check_binding(struct tpm *tpm, const struct disk_key *key, bool *ret_bound, struct err *e)
{
    uint8_t found[SHA256_BYTES], own[SHA256_BYTES];
    const int r = tpm_label_read(tpm, LABEL_INDEX, found, e);

    *ret_bound = r == 0;
    if (r != 0)
        return r == -ENOENT ? 0 : r;
    if (key)
        disk_key_derive(key, "label", own, sizeof own);
    if (!key || memcmp(found, own, sizeof own) != 0)
        return err_say(e, ERR_NOT_TRUSTED,
                       "this machine's TPM belongs to another data partition; if you have "
                       "replaced or reinstalled the disk yourself, clear the TPM in the firmware's "
                       "settings, after which only its recovery key opens the former partition");
    return 0;
}

int disk_bind(struct tpm *tpm, const struct disk_key *key, struct err *e)
{
    uint8_t label[SHA256_BYTES];
    bool bound;
    const int r = disk_check_binding(tpm, key, &bound, e);

    disk_key_derive(key, "label", label, sizeof label);
    return r < 0 || bound ? r : tpm_label_define(tpm, LABEL_INDEX, label, e);
}

int disk_unbind(struct tpm *tpm, struct err *e)
{
    return tpm_label_delete(tpm, LABEL_INDEX, e);
}

static int choose_next_key(struct disk_secret *secret, struct err *e)
{
    const int r = disk_read_key(DISK_NEXT_KEY, &secret->key, e);

    secret->reencrypting = r == 0;
    return r == -ENOENT ? 0 : r;
}

int disk_reseal(struct fleet *f, const struct disk_target *targets, size_t n, struct err *e)
{
    cleanup_tpm struct tpm *tpm = NULL;
    struct disk_secret secret = {0};
    int r = disk_read_key(OS_RECOVERY_KEY_FILE, &secret.key, e);

    r = r ?: disk_check_boot(e) ?: tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e);
    r = r ?: disk_bind(tpm, &secret.key, e) ?: choose_next_key(&secret, e);
    r = r ?: seal_targets(f, tpm, DISK_DATA, &secret, targets, n, e);
    explicit_bzero(&secret, sizeof secret);
    return r < 0 ? err_wrap(e, r, "the data partition's key cannot be sealed") : 0;
}
