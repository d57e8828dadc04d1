#include "fleet/trust/trust.h"

#include <pthread.h>

#include "base/clock.h"
#include "fleet/client/api.h"
#include "fleet/cluster/registry.h"
#include "fleet/trust/prover.h"
#include "fleet/trust/time_floor.h"

static bool is_current(struct fleet *f, const char *text)
{
    return strcmp(text_sha256(&f->a, text), f->roster.settings.trust.digest) == 0;
}

/* Asks the servers' agents for the policy, because a worker may not read it in etcd. */
static int fetch_text(struct fleet *f, const char **ret, struct err *e)
{
    struct json *response = NULL;
    const int r = api_call_servers(f, POLICY_ROUTE, NULL, &response, e);

    *ret = text_member(&f->a, response, "policy");
    /* For a joining machine, "unknown" is a transient failure, because the other servers learn of
     * it only in their next round. */
    return r == ERR_USER_NOT_FOUND && f->stage == STAGE_JOINING ? ERR_UNAVAILABLE : r;
}

int trust_get_text(struct fleet *f, const char **ret, struct err *e)
{
    if (fleet_read_file(f, TPM_POLICY_FILE, ret, NULL) == 0 && is_current(f, *ret))
        return 0;
    const int r =
        f->self.role == ROLE_SERVER ? registry_get_policy(f, ret, e) : fetch_text(f, ret, e);
    if (r == 0 && !is_current(f, *ret))
        return err_say(e, ERR_UNAVAILABLE,
                       "the policy in etcd is not the one that the settings name");
    return r;
}

int trust_read_policy(struct fleet *f, struct tpm_policy *ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    const char *text = NULL;

    *ret = (struct tpm_policy){0};
    if (!f->roster.settings.trust.serial)
        return 0;
    int r = trust_get_text(f, &text, e);
    r = r ?: tpm_policy_read_key(slice_str(f->roster.settings.trust.key), &key, e);
    return r ?: tpm_policy_read(&f->a, slice_str(text), key, ret, e);
}

int trust_write_key(struct fleet *f, struct err *e)
{
    return fleet_make_dir(TPM_POLICY_DIR, 0755, e)
               ?: fleet_write_file(f, TPM_POLICY_KEY_FILE, f->roster.settings.trust.key, 0644, NULL,
                                   e);
}

int trust_write_copy(struct fleet *f, const char *text, struct err *e)
{
    return trust_write_key(f, e) ?: fleet_write_file(f, TPM_POLICY_FILE, text, 0644, NULL, e);
}

bool trust_is_for_workers(const struct settings *s)
{
    return s->trusted || s->trust.lists_release_keys;
}

int trust_mirror(struct fleet *f, struct err *e)
{
    const struct settings *s = &f->roster.settings;
    const char *text = NULL;

    if (!s->trust.serial || (f->self.role == ROLE_WORKER && !trust_is_for_workers(s)))
        return 0;
    return trust_get_text(f, &text, e) ?: trust_write_copy(f, text, e);
}

int trust_restore_policy(struct fleet *f, struct err *e)
{
    const char *text = NULL;
    const int r = f->roster.settings.trust.serial ? registry_get_policy(f, &text, e) : 0;

    if (r != ERR_CONFIG)
        return r;
    return trust_get_text(f, &text, e) ?: registry_put_policy(f, &f->roster.settings, text, e);
}

static _Atomic uint64_t n_passed, n_refused;

struct trust_counts trust_counts(void)
{
    return (struct trust_counts){n_passed, n_refused};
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
    const int r = attestation_verify(&f->a, &v, proof, purpose, ret, e);

    n_refused += r == ERR_PERMISSION_DENIED;
    return r;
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

int trust_decide_by(struct fleet *f, const struct tpm_policy *policy, const struct claim *proven,
                    bool invited, struct machine *m, struct err *e)
{
    const struct applicant who = {proven, invited, fleet_now_s(), time_floor_read(f)};
    const struct machine_tpm old = m->tpm;
    const int r = attestation_decide(policy, &f->roster, &who, m, e);

    /* A newly pinned volume is stored here, because periodic quotes are not recorded otherwise. If
     * the write fails, the next quote pins it. */
    const bool has_new_volume = m->tpm.volume && strcmp(old.volume ?: "", m->tpm.volume) != 0;
    if (m->revision && has_new_volume && strcmp(old.ek ?: "", m->tpm.ek) == 0)
        (void)registry_put_machine(f, m, &(struct err){0});
    n_passed += r == 0 && proven;
    n_refused += r < 0;
    return r;
}

int trust_decide(struct fleet *f, const struct claim *proven, bool invited, struct machine *m,
                 struct err *e)
{
    struct tpm_policy policy;

    return trust_read_policy(f, &policy, e) ?: trust_decide_by(f, &policy, proven, invited, m, e);
}

/* Stores the result of an attestation in the machine's record. If etcd is full or unreachable, the
 * request still succeeds, unless it comes from another machine whose TPM has yet to be recorded. */
static int record(struct fleet *f, struct machine *m, const char *old_ek, bool only_attests,
                  struct err *e)
{
    const bool bound = old_ek && strcmp(old_ek, m->tpm.ek) == 0;
    int r = ERR_UNAVAILABLE;

    if (m->revision)
        r = bound ? registry_put_machine(f, m, e) : registry_bind_tpm(f, m, e);
    else
        err_say(e, r, "the attestation cannot be recorded, because etcd does not respond");
    if (r == ERR_IN_USE || only_attests)
        return r;
    return bound || strcmp(m->key, f->self.key) == 0 ? 0 : r;
}

/* Brings m and the settings of the policy up to date. It does not read the roster, because all
 * machines attest at once when the policy changes. */
static int read_current(struct fleet *f, struct machine *m, struct err *e)
{
    struct settings settings = {0};
    struct machine now = *m;
    const int r =
        registry_get_settings(f, &settings, e) ?: registry_get_machine(f, m->name, &now, e);

    if (r < 0 && r != ERR_NOT_FOUND)
        return r;
    if (r < 0 || now.removing || strcmp(now.key, m->key) != 0)
        return err_say(e, ERR_USER_NOT_FOUND, "the fleet has no machine with this key");
    f->roster.settings.trust = settings.trust;
    *m = now;
    return 0;
}

int trust_check_member(struct fleet *f, const struct machine *member, const struct json *csrs,
                       const struct claim *proven, struct err *e)
{
    struct machine m = *(roster_find_key(&f->roster, member->key) ?: member);

    /* A request with a proof is checked even if this server knows of no such requirement, because
     * the machine may have heard of a new policy first. */
    if (!f->roster.settings.trust.required && !proven)
        return 0;
    int r = read_current(f, &m, e);
    /* A server may need these very certificates to reach etcd. */
    const bool is_self = strcmp(m.key, f->self.key) == 0;
    if (r == ERR_USER_NOT_FOUND || (r < 0 && !is_self))
        return r;
    if (!f->roster.settings.trust.required)
        return 0;
    const char *old_ek = m.tpm.ek;
    r = trust_decide(f, proven, true, &m, e);
    if (r < 0 || !proven)
        return r;
    const bool asks_for_no_certificate = csrs && !csrs->n;
    return record(f, &m, old_ek, asks_for_no_certificate, e);
}

int trust_fetch_proof(struct fleet *f, const struct machine *m, const char *path, struct json **ret,
                      struct err *e)
{
    const unsigned timeout_ms = CHALLENGE_TTL_S * 1000;
    struct json *claim = NULL, *challenge = NULL;
    int r = api_call(f, m, "/v1/claim", NULL, timeout_ms, &claim, e);

    r = r ?: trust_challenge(&f->a, claim, &challenge, e);
    return r ?: api_call(f, m, path, challenge, timeout_ms, ret, e);
}

static int attest_server(struct fleet *f, struct machine m, struct err *e)
{
    struct json *proof = NULL;
    struct claim proven;
    int r = trust_fetch_proof(f, &m, "/v1/unseal/proof", &proof, e);

    r = r ?: trust_verify(f, proof, &(struct purpose){m.key, SUBJECT_UNSEAL}, &proven, e);
    return r ?: trust_decide(f, &proven, true, &m, e);
}

int trust_check_server(struct fleet *f, const struct machine *m, struct err *e)
{
    return f->roster.settings.trust.required ? attest_server(f, *m, e) : 0;
}

int trust_send_shares(struct fleet *f, const struct machine *to, const struct json *shares,
                      struct json **ret, struct err *e)
{
    struct json *body = json_obj(&f->a);
    const int r = trust_check_server(f, to, e);

    if (r < 0 && fleet_is_transient(r))
        return r;
    if (r < 0)
        return err_say(
            e, ERR_PERMISSION_DENIED,
            "it was not sent the keys (if you trust it, type 'stead unseal --force' there): %s",
            e->msg);
    json_set_cstr(body, "keys", json_clone(&f->a, shares));
    return api_call(f, to, "/v1/unseal", body, API_TIMEOUT_MS, ret, e);
}

int trust_check_self(struct fleet *f, struct err *e)
{
    struct machine self = *(roster_find_key(&f->roster, f->self.key) ?: &f->self);
    struct claim claim;

    if (!f->roster.settings.trust.required)
        return 0;
    return trust_verify_self(f, SUBJECT_UNSEAL, &claim, e)
               ?: trust_decide(f, &claim, true, &self, e);
}
