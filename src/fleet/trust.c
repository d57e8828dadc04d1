#include "fleet/trust.h"

#include <pthread.h>

#include "base/clock.h"
#include "base/file.h"
#include "fleet/prover.h"
#include "fleet/registry.h"

static bool is_current(struct fleet *f, const char *text)
{
    return strcmp(text_sha256(&f->a, text), f->roster.settings.trust.digest) == 0;
}

static int get_text(struct fleet *f, const char **ret, struct err *e)
{
    if (fleet_read_file(f, TPM_POLICY_FILE, ret, NULL) == 0 && is_current(f, *ret))
        return 0;
    const int r = registry_get_policy(f, ret, e);
    if (r == 0 && !is_current(f, *ret))
        return err_say(e, ERR_UNAVAILABLE,
                       "the policy in etcd is not the one that the settings name");
    return r;
}

int trust_load(struct fleet *f, struct tpm_policy *ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    const char *text = NULL;

    *ret = (struct tpm_policy){0};
    if (!f->roster.settings.trust.serial)
        return 0;
    int r = get_text(f, &text, e);
    r = r ?: tpm_policy_read_key(slice_str(f->roster.settings.trust.key), &key, e);
    return r ?: tpm_policy_read(&f->a, slice_str(text), key, ret, e);
}

int trust_mirror(struct fleet *f, struct err *e)
{
    const char *text = NULL;

    if (!f->roster.settings.trust.serial)
        return 0;
    int r = file_make_dirs(AT_FDCWD, TPM_POLICY_DIR, 0755);
    r = r < 0 ? err_set(e, r, "make " TPM_POLICY_DIR) : get_text(f, &text, e);
    r = r ?: fleet_write_file(f, TPM_POLICY_KEY_FILE, f->roster.settings.trust.key, 0644, NULL, e);
    return r ?: fleet_write_file(f, TPM_POLICY_FILE, text, 0644, NULL, e);
}

static struct verifier process_verifier;

static void make_key(void)
{
    crypto_random(process_verifier.key, sizeof process_verifier.key);
}

static struct verifier verifier_now(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, make_key);
    struct verifier v = process_verifier;
    v.now_s = clock_mono_ns(&clock_system) / NS_PER_S;
    return v;
}

int trust_challenge(struct arena *a, const struct json *claim, struct json **ret, struct err *e)
{
    const struct verifier v = verifier_now();

    return attestation_challenge(a, &v, claim, ret, e);
}

int trust_verify(struct fleet *f, const struct json *proof, const struct purpose *purpose,
                 struct claim *ret, struct err *e)
{
    const struct verifier v = verifier_now();

    return attestation_verify(&f->a, &v, proof, purpose, ret, e);
}

int trust_verify_self(struct fleet *f, struct slice subject, struct claim *ret, struct err *e)
{
    struct json *challenge = NULL, *proof = NULL;
    struct claim claim;
    int r = prover_claim(f, NULL, &claim, e);

    r = r ?: trust_challenge(&f->a, claim_json(&f->a, &claim), &challenge, e);
    r = r ?: prover_respond(f, &claim, challenge, subject, &proof, e);
    return r ?: trust_verify(f, proof, &(struct purpose){f->self.key, subject}, ret, e);
}

/* Records what attestation_decide has found. An etcd that is full or away stops no renewal, except
 * that of another machine whose TPM has yet to be recorded. */
static int record(struct fleet *f, struct machine *m, const char *old_ek, bool renews,
                  struct err *e)
{
    const bool bound = old_ek && strcmp(old_ek, m->tpm.ek) == 0;
    int r = ERR_UNAVAILABLE;

    if (m->revision)
        r = bound ? registry_put_machine(f, m, e) : registry_bind_tpm(f, m, e);
    else
        err_say(e, r, "the attestation cannot be recorded, because etcd does not respond");
    return renews && (bound || strcmp(m->key, f->self.key) == 0) ? 0 : r;
}

int trust_check_renewal(struct fleet *f, const char *key, const struct json *csrs,
                        const struct claim *proven, struct err *e)
{
    const bool own = strcmp(key, f->self.key) == 0;
    struct tpm_policy policy;

    if (!f->roster.settings.trust.required)
        return 0;
    /* A server may need these very certificates to reach etcd. */
    int r = registry_refresh(f, NULL, e);
    r = r < 0 && !own ? r : trust_load(f, &policy, e);
    if (r < 0)
        return r;
    struct machine *m = roster_find_key(&f->roster, key);
    if (!m || m->removing)
        return err_say(e, ERR_USER_NOT_FOUND, "the fleet has no machine with this key");
    const struct applicant who = {proven, true, fleet_now_s()};
    const char *old_ek = m->tpm.ek;
    r = attestation_decide(&policy, &f->roster, &who, m, e);
    return r < 0 || !proven ? r : record(f, m, old_ek, csrs && csrs->n, e);
}
