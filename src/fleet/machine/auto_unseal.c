#include "fleet/machine/auto_unseal.h"

#include "crypto/aead.h"
#include "crypto/digest.h"
#include "fleet/client/vault.h"
#include "fleet/trust/prover.h"
#include "tpm/seal.h"

#define PERIOD_S 3600
/* The pause after a failure to update the copy. Each try is audited, and may wait for the TPM. */
#define RETRY_S 60

/* Each copy has a new key, so the nonce is never used twice. */
static const uint8_t nonce[AEAD_NONCE_BYTES];
static const struct tpm_state any_state;

int auto_unseal_check_settings(const struct settings *s, struct err *e)
{
    if (s->manual_unseal)
        return err_say(e, ERR_USAGE, AUTO_UNSEAL_KEY " contradicts --manual-unseal");
    if (s->trusted || s->trust.required)
        return err_say(e, ERR_USAGE,
                       AUTO_UNSEAL_KEY
                       " would unseal a server that fails its attestation; with a "
                       "trust policy, use the TPM seal of docs/reference/trust.md instead");
    return 0;
}

bool auto_unseal_is_set(const struct settings *s)
{
    return settings_is_true(s, AUTO_UNSEAL_KEY);
}

static bool applies(const struct settings *s)
{
    return auto_unseal_is_set(s) && auto_unseal_check_settings(s, &(struct err){0}) == 0;
}

/* A TPM that cannot be used still counts, so that its failure never leaves the keys in clear. */
static bool has_tpm(void)
{
    struct stat st;

    return lstat(prover_device(), &st) == 0 || errno != ENOENT;
}

static int encrypt_with_tpm(struct fleet *f, struct slice plain, struct json **ret, struct err *e)
{
    uint8_t *key = arena_alloc(&f->a, TPM_SEAL_KEY_BYTES), policy[SHA256_BYTES];
    uint8_t *encrypted = arena_alloc(&f->a, plain.n + AEAD_TAG_BYTES);
    cleanup_tpm struct tpm *tpm = NULL;
    struct tpm_sealed sealed = {0};

    assert(key && encrypted);
    crypto_random(key, TPM_SEAL_KEY_BYTES);
    tpm_pcrs_policy_digest(&any_state.pcrs, policy);
    int r = tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e)
                ?: tpm_seal(tpm, policy, key, &sealed, e);
    if (r < 0)
        return r;
    struct aead *cipher = aead_new(AEAD_AES_256_GCM, slice_of(key, TPM_SEAL_KEY_BYTES));
    r = cipher ? aead_seal(cipher, nonce, SLICE_EMPTY, plain, encrypted) : -EIO;
    aead_free(cipher);
    if (r < 0)
        return err_set(e, r, "encrypt the keys");
    *ret = text_object(&f->a, "sealed_key", text_base64(&f->a, slice_of(sealed.p, sealed.n)),
                       "encrypted",
                       text_base64(&f->a, slice_of(encrypted, plain.n + AEAD_TAG_BYTES)), NULL);
    return 0;
}

static int decrypt_with_tpm(struct fleet *f, const struct json *copy, struct json **ret,
                            struct err *e)
{
    const struct slice object = text_member_base64(&f->a, copy, "sealed_key");
    const struct slice encrypted = text_member_base64(&f->a, copy, "encrypted");
    cleanup_tpm struct tpm *tpm = NULL;
    struct tpm_sealed sealed = {object.n};

    if (!object.n || object.n > sizeof sealed.p || encrypted.n <= AEAD_TAG_BYTES)
        return err_say(e, ERR_MALFORMED, AUTO_UNSEAL_FILE " is damaged");
    memcpy(sealed.p, object.p, object.n);
    uint8_t *key = arena_alloc(&f->a, TPM_SEAL_KEY_BYTES), *plain = arena_alloc(&f->a, encrypted.n);
    assert(key && plain);
    int r = tpm_open(prover_device(), TPM_TIMEOUT_MS, &tpm, e)
                ?: tpm_unseal(tpm, &sealed, &any_state, key, e);
    if (r < 0)
        return r;
    struct aead *cipher = aead_new(AEAD_AES_256_GCM, slice_of(key, TPM_SEAL_KEY_BYTES));
    r = cipher ? aead_open(cipher, nonce, SLICE_EMPTY, encrypted, plain) : -EIO;
    aead_free(cipher);
    if (r < 0 || json_parse(&f->a, slice_of(plain, encrypted.n - AEAD_TAG_BYTES), ret, NULL) < 0)
        return err_say(e, ERR_MALFORMED, AUTO_UNSEAL_FILE " is damaged");
    return 0;
}

int auto_unseal_get_shares(struct fleet *f, struct json **ret, struct err *e)
{
    if (!applies(&f->roster.settings) || (access(AUTO_UNSEAL_FILE, F_OK) < 0 && errno == ENOENT))
        return err_say(e, ERR_NOT_FOUND, "this server has no copy of the unseal keys");
    const struct json *copy = fleet_read_record(f, AUTO_UNSEAL_FILE);
    *ret = json_get(copy, "keys");
    return *ret ? 0 : decrypt_with_tpm(f, copy, ret, e);
}

static bool is_encrypted(struct fleet *f)
{
    return json_get(fleet_read_record(f, AUTO_UNSEAL_FILE), "encrypted") != NULL;
}

/* Whether the copy has these unseal keys. It is also out of date if a TPM was added, removed or
 * cleared. */
static bool is_current(struct fleet *f, const struct json *shares)
{
    struct json *copied = NULL;

    return is_encrypted(f) == has_tpm() &&
           auto_unseal_get_shares(f, &copied, &(struct err){0}) == 0 && json_equal(copied, shares);
}

int auto_unseal_check_copy(struct fleet *f, struct err *e)
{
    struct json *health = NULL, *shares = NULL;
    const int r = vault_call_anonymous(f, "GET", "sys/health?check_states=true", NULL, &health, e)
                      ?: vault_check_rekey(f, health, e) ?: vault_get_shares(f, &shares, e);

    if (r < 0)
        return r;
    return is_current(f, shares) ? 0 : err_say(e, ERR_SEALED, "it has no current copy of the keys");
}

/* A copy that is encrypted, or may have been, is never replaced by a clear one, because the TPM may
 * only be late, or turned off by mistake. */
static int check_clear_copy(struct fleet *f, struct err *e)
{
    struct json *old = NULL;
    const int r = fleet_read_json(f, AUTO_UNSEAL_FILE, &old, &(struct err){0});

    if (r == -ENOENT || (r == 0 && !json_get(old, "encrypted")))
        return 0;
    return err_say(e, ERR_CONFIG,
                   "%s; to keep the keys in clear, set " AUTO_UNSEAL_KEY
                   " to false and then to true",
                   r == 0 ? "the TPM is gone"
                          : AUTO_UNSEAL_FILE " cannot be read, and this server has no TPM");
}

static int save(struct fleet *f, const struct json *shares, struct err *e)
{
    struct json *copy = json_obj(&f->a);

    if (!has_tpm() && check_clear_copy(f, e) < 0)
        return ERR_CONFIG;
    json_set_cstr(copy, "keys", json_clone(&f->a, shares));
    if (has_tpm() && encrypt_with_tpm(f, json_text(&f->a, shares), &copy, e) < 0)
        return err_wrap(e, ERR_CONFIG, "seal the unseal keys with the TPM");
    return fleet_write_record(f, AUTO_UNSEAL_FILE, copy, e);
}

int auto_unseal_remove_if_off(struct fleet *f, struct err *e)
{
    if (applies(&f->roster.settings) || access(AUTO_UNSEAL_FILE, F_OK) < 0)
        return 0;
    return fleet_remove_file(AUTO_UNSEAL_FILE, e);
}

static int sync_copy(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    struct json *shares = NULL;

    if (!applies(s))
        return auto_unseal_remove_if_off(f, e)
                   ?: auto_unseal_is_set(s) ? auto_unseal_check_settings(s, e)
                                            : 0;
    const int r = vault_get_shares(f, &shares, e);
    return r < 0 || is_current(f, shares) ? r : save(f, shares, e);
}

int auto_unseal_sync_if_due(struct fleet *f, struct err *e)
{
    static struct err failure; /* Only the thread of the rounds calls this. */
    const char *due_s = "0";

    if (!applies(&f->roster.settings))
        return sync_copy(f, e);
    const bool has_tried = failure.code || access(AUTO_UNSEAL_FILE, F_OK) == 0;
    if (!has_tried || fleet_read_file(f, AUTO_UNSEAL_DUE_FILE, &due_s, NULL) < 0 ||
        strtoll(due_s, NULL, 10) <= fleet_uptime_s()) {
        const int r = sync_copy(f, e);
        /* A transient failure is not reported here, because other steps report an outage of
         * vault. */
        if (fleet_is_transient(r))
            return 0;
        failure = r < 0 ? *e : (struct err){0};
        due_s = text_fmt(&f->a, "%" PRId64, fleet_uptime_s() + (r < 0 ? RETRY_S : PERIOD_S));
        (void)fleet_write_file(f, AUTO_UNSEAL_DUE_FILE, due_s, 0600, NULL, NULL);
    }
    return failure.code ? err_say(e, failure.code, AUTO_UNSEAL_KEY ": %s", failure.msg) : 0;
}

static void explain_cost(void)
{
    (void)fputs(
        "Each server keeps the unseal keys, and unseals vault by itself. Whoever has a server can\n"
        "read all secrets, also those in backups. If it has no TPM, its disk or a snapshot is "
        "enough.\n",
        stderr);
}

int auto_unseal_follow(struct fleet *f, struct err *e)
{
    /* A command from a remote login leaves the copy to the agent, because its systemd unit has no
     * devices, and would miss the TPM. */
    const bool leaves_to_agent = getenv("STEAD_REMOTE_COMMAND") != NULL;

    if (!auto_unseal_is_set(&f->roster.settings))
        return auto_unseal_remove_if_off(f, e);
    explain_cost();
    if (leaves_to_agent)
        return 0;
    const int r = sync_copy(f, e);
    if (r == 0)
        fprintf(stderr, "%s %s.\n", f->self.name,
                has_tpm() ? "has a TPM, which guards its keys"
                          : "has no TPM, so its keys are in a file that only root can read");
    return r;
}
