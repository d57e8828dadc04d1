#include "fleet/client/api.h"
#include "fleet/client/etcd.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/core/identity.h"
#include "fleet/pki/ca.h"
#include "fleet/status/report.h"
#include "fleet/trust/ledger_update.h"
#include "fleet/trust/next_boot.h"
#include "fleet/trust/policy_file.h"
#include "fleet/trust/trust.h"
#include "fleet/trust/trusted.h"
#include "fleet/update/release_keys.h"
#include "fleet/update/updater.h"

/* How long transient failures are retried. An election of etcd or vault passes within this time. */
#define WAIT_S 30
/* A machine learns of a restored or a new server in its next round, which ends within this time. */
#define UNKNOWN_WAIT_S 15

struct options {
    char *key;
    bool replace_key, withdraw_release_key, force, dry_run;
};

/* clang-format off */
static const struct opt table[] = {
    OPT_STR("key", struct options, key, .arg = "FILE", .help = "the company's public key in PEM, which the fleet keeps with its first policy"),
    OPT_BOOL("replace-key", struct options, replace_key, .help = "accept a --key that is not the one that the fleet has"),
    OPT_BOOL("withdraw-release-key", struct options, withdraw_release_key, .help = "apply it although it withdraws the key of this server's release, or drops the list of release keys"),
    OPT_BOOL("force", struct options, force, .help = "apply it although machines do not fit it or do not respond"),
    OPT_DRY_RUN(struct options),
    OPT_END,
};
/* clang-format on */

struct change {
    const struct options *options;
    struct signed_policy next;
};

static int read_change(struct fleet *f, const char *path, struct change *c, struct err *e)
{
    const struct settings_trust *old = &f->roster.settings.trust;
    const struct options *o = c->options;
    cleanup_pkey EVP_PKEY *key = NULL;

    if (!o->key && (!old->serial || o->replace_key))
        return err_say(e, ERR_USAGE, "expected --key with the company's public key");
    int r = o->key ? policy_file_read_key(f, o->key, &key, e)
                   : tpm_policy_read_key(slice_str(old->key), &key, e);
    r = r ?: policy_file_read_signed(f, path, key, &c->next, e);
    return r ?: trusted_check_policy(&f->roster.settings, &c->next.policy, e);
}

/* The present policy may be applied again, so that the command can be repeated. */
static int check_succession(const struct fleet *f, const struct change *c, struct err *e)
{
    const struct settings_trust *old = &f->roster.settings.trust;

    if (old->serial && strcmp(old->key, c->next.trust.key) != 0 && !c->options->replace_key)
        return err_say(e, ERR_CONFIG,
                       "the fleet has another key: to change it, give --replace-key");
    if (c->next.trust.serial > old->serial ||
        (old->serial && strcmp(old->digest, c->next.trust.digest) == 0))
        return 0;
    return err_say(e, ERR_CONFIG,
                   "the serial %" PRId64 " is not above the fleet's, %" PRId64
                   ": make your changes in a copy of " TPM_POLICY_FILE ", and sign that",
                   c->next.trust.serial, old->serial);
}

/* A server that the old policy has refused for long has expired certificates, and cannot reach
 * etcd. It then gets certificates under the new policy. If its certificate is not valid yet, this
 * server's clock may be wrong, so etcd is tried as usual. */
static int regain_access(struct fleet *f, void *change, struct err *e)
{
    const struct change *c = change;
    struct machine self = *(roster_find_key(&f->roster, f->self.key) ?: &f->self);
    const struct validity v = cert_client_validity(f);
    struct claim claim;
    const struct applicant who = {c->next.policy.required ? &claim : NULL, true, fleet_now_s()};

    if (v.not_after_s > who.now_s &&
        (v.not_before_s <= who.now_s || registry_refresh(f, NULL, e) == 0))
        return 0;
    etcd_disconnect(f);
    if (c->options->dry_run)
        return err_say(
            e, ERR_CONFIG,
            "this server has no current certificate for etcd, and gets one only without --dry-run");
    int r = who.claim ? trust_verify_self(f, slice_str(c->next.text), &claim, e) : 0;
    r = r ?: attestation_decide(&c->next.policy, &f->roster, &who, &self, e);
    r = r ?: cert_renew(f, ca_sign_for_recovery, e);
    return r < 0 ? err_wrap(e, r, "this server has no current certificate for etcd") : 0;
}

static int refresh(struct fleet *f, void *change, struct err *e)
{
    return registry_refresh(f, NULL, e) ?: check_succession(f, change, e);
}

static int ask_for_claim(struct fleet *f, const struct machine *m, struct json **ret, struct err *e)
{
    const int64_t deadline_s = fleet_uptime_s() + UNKNOWN_WAIT_S;

    for (;;) {
        const int r = api_call(f, m, "/v1/claim", NULL, CHALLENGE_TTL_S * 1000, ret, e);
        if (r != ERR_USER_NOT_FOUND)
            return r;
        if (fleet_uptime_s() >= deadline_s)
            return err_say(e, r,
                           "it does not know this server; after a restore, type 'stead move "
                           "--server ADDRESS' there");
        sleep(1);
    }
}

/* Prints the machines that the policy would refuse, by what they claim, and returns how many. The
 * others get their TPMs in f->roster, which shows two that have the same one. */
static size_t foresee_refusals(struct fleet *f, const struct tpm_policy *p)
{
    size_t n = 0, refused = 0;
    const struct report *reports = report_gather_by(f, ask_for_claim, &n);

    assert(n == f->roster.n);
    for (size_t i = 0; i < n; i++) {
        struct machine *m = &f->roster.machines[i];
        struct claim claim;
        const struct applicant who = {&claim, true, fleet_now_s()};
        struct err why = {0};
        if (m->removing ||
            (reports[i].json && claim_read(&f->a, reports[i].json, &claim, &why) == 0 &&
             attestation_decide(p, &f->roster, &who, m, &why) == 0))
            continue;
        printf("The %s %s %s: %s\n", role_names[m->role], m->name,
               reports[i].json ? "does not fit" : "cannot be checked",
               reports[i].failure ?: why.msg);
        refused++;
    }
    return refused;
}

/* A server of release 0.3 cannot read a policy with private entries or volumes, and would refuse
 * every machine. Such a server is recognized by lacking a route that came with these features.
 * Newer servers have the route, and refuse the empty request. */
static int check_servers_can_read(struct fleet *f, const struct change *c, struct err *e)
{
    const char *unknown = NULL;
    size_t n = 0;

    for (size_t i = 0; i < c->next.policy.n_releases; i++)
        if (c->next.policy.releases[i].is_private)
            unknown = "a release with \"machines\"";
    for (size_t i = 0; i < c->next.policy.n_machines; i++)
        if (c->next.policy.machines[i].has_volume)
            unknown = "a machine's \"volume\"";
    if (!unknown)
        return 0;
    const struct report *reports =
        report_gather_path(f, ROLE_SERVER, NEXT_BOOT_CHECK_ROUTE, WAIT_S * 1000, &n);
    for (const struct report *r = reports; r < reports + n; r++) {
        if (r->code == ERR_UNIMPLEMENTED)
            return err_say(e, ERR_CONFIG,
                           "the server %s cannot read %s: upgrade stead on all servers first",
                           r->machine->name, unknown);
        if (r->failure && r->code != ERR_USAGE && !c->options->force)
            return err_say(e, ERR_CONFIG,
                           "the server %s cannot be checked (if it has this version of stead, give "
                           "--force): %s",
                           r->machine->name, r->failure);
    }
    return 0;
}

/* Refuses the two changes of the release keys that are easily made by mistake: a list without the
 * key that is in use, and the loss of the list, which brings a withdrawn key back. */
static int check_release_keys(struct fleet *f, const struct change *c, struct err *e)
{
    static const char key_file[] = UPDATER_OS_DIR "/" UPDATER_KEY_NAME;
    const struct tpm_policy *next = &c->next.policy;
    struct tpm_policy old;
    struct slice key = {0};

    if (c->options->withdraw_release_key)
        return 0;
    if (!next->n_release_keys && f->roster.settings.trust.lists_release_keys)
        return err_say(e, ERR_CONFIG,
                       "the policy no longer lists release keys, so each machine would accept the "
                       "key of its running release: if you mean that, give --withdraw-release-key");
    if (!next->n_release_keys)
        return 0;
    const int r = release_key_read(f, key_file, &key, e);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    const char *running = release_key_fingerprint(&f->a, key);
    const bool was_withdrawn_before = trust_read_policy(f, &old, e) == 0 && old.n_release_keys &&
                                      !release_key_find(&f->a, &old, running);
    if (was_withdrawn_before || release_key_find(&f->a, next, running))
        return 0;
    return err_say(
        e, ERR_CONFIG,
        "the policy lacks the key of this server's release, so no machine would install what that "
        "key signs: add it with 'stead trust allow --release-key', or give --withdraw-release-key");
}

static int store(struct fleet *f, void *change, struct err *e)
{
    const struct change *c = change;
    const int r = refresh(f, change, e);
    struct settings settings = f->roster.settings;

    settings.trust = c->next.trust;
    settings.trust.machines = (int64_t)f->roster.n;
    return r ?: registry_put_policy(f, &settings, c->next.text, e) ?: registry_refresh(f, NULL, e) ?: trust_mirror(f, e);
}

/* The old policy gets into the ledger too, in case no server has seen it yet. */
static int store_and_record(struct fleet *f, struct change *c, struct err *e)
{
    ledger_update_or_warn(f);
    const int r = fleet_retry(f, WAIT_S, store, c, e);
    if (r == 0)
        ledger_update_or_warn(f);
    return r;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    struct change c = {o};
    int r = fleet_load_member(f, ROLE_SERVER, e) ?: read_change(f, args[0], &c, e);

    r = r ?: check_succession(f, &c, e) ?: fleet_retry(f, WAIT_S, regain_access, &c, e);
    r = r ?: fleet_retry(f, WAIT_S, refresh, &c, e) ?: check_servers_can_read(f, &c, e);
    r = r ?: check_release_keys(f, &c, e);
    if (r < 0)
        return r;
    policy_file_summarize(&c.next.policy);
    const size_t refused = c.next.policy.required ? foresee_refusals(f, &c.next.policy) : 0;
    if (refused && !o->force)
        return err_say(e, ERR_CONFIG,
                       "the policy was not applied, because %zu of %zu machines might get no more "
                       "certificates: mend that, or give --force",
                       refused, f->roster.n);
    r = o->dry_run ? 0 : store_and_record(f, &c, e);
    if (r == 0)
        puts(o->dry_run
                 ? "The fleet would take this policy."
                 : "The fleet has this policy now. Each machine fetches it in its next round.");
    if (r == 0 && !o->dry_run && o->replace_key && f->roster.settings.trusted)
        puts("With a new key, the TPMs no longer unseal vault. To seal it anew, type\n"
             "'systemctl restart stead-vault; stead unseal' on one server at a time.");
    return r;
}

const struct command command_trust_apply = {
    "trust apply",
    "POLICY",
    "Makes the signed file POLICY the fleet's policy. Its serial must be higher than that of the "
    "present one. If it requires attestation, every machine is asked first, and the command "
    "refuses if one would be locked out. Type this on a server.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 1,
    .run = run,
    .exclusive = true,
};
