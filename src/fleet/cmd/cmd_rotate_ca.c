/*
 * The rotation has three phases, and the fleet's settings say which one is under way:
 *
 *     next_issuer is set    ca is old and new    All machines learn to trust the new CA.
 *     old_issuer is set     ca is new and old    All machines get certificates from it.
 *     neither is set        ca is new            The old CA is no longer trusted.
 */
#include "fleet/client/vault.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/core/identity.h"
#include "fleet/machine/plan.h"
#include "fleet/pki/ca.h"
#include "fleet/status/report.h"

struct options {
    bool dry_run;
};

static const struct opt table[] = {OPT_DRY_RUN(struct options), OPT_END};

static const char *noted(struct fleet *f, const char *key)
{
    return text_member(&f->a, f->roster.settings.known, key);
}

static void note(struct fleet *f, const char *key, const char *value)
{
    json_remove(f->roster.settings.known, slice_str(key));
    if (value)
        json_set_cstr(f->roster.settings.known, key, json_cstr(&f->a, value));
}

static int publish(struct fleet *f, struct err *e)
{
    return registry_put_settings(f, &f->roster.settings, e) ?: registry_refresh(f, NULL, e);
}

static bool trusts_exactly(struct fleet *f, const struct json *report, STACK_OF(X509) * cas)
{
    const struct json *trusted = json_get(report, "trusted_cas");
    int i = 0;

    json_each (ca, trusted) {
        if (i >= sk_X509_num(cas) ||
            !slice_eq_str(ca->text, cert_fingerprint(f, sk_X509_value(cas, i))))
            return false;
        i++;
    }
    return i == sk_X509_num(cas);
}

static bool has_only_certificates_from(struct fleet *f, const struct json *report, const char *ca)
{
    json_each (cert, json_get(report, "certificates")) {
        const struct identity *id = identity_find(text_copy(&f->a, cert->key));
        /* Kubernetes has a CA of its own, which stays. */
        if (!(id && id->kubernetes) && !slice_eq_str(json_get_str(cert, "ca"), ca))
            return false;
    }
    return true;
}

/* Checks that the machines have caught up with the settings. A worker that is off does so when it
 * is back, because it knows the servers by their keys. */
static int check_machines(struct fleet *f, struct err *e)
{
    cleanup_x509_chain STACK_OF(X509) *cas =
        x509_read_chain_pem(slice_str(f -> roster.settings.ca));
    size_t n = 0;

    if (sk_X509_num(cas) < 1)
        return err_say(e, ERR_MALFORMED, "the fleet's settings have no certificate of a CA");
    const char *issuer = cert_fingerprint(f, sk_X509_value(cas, 0));
    const struct report *reports = report_gather(f, ROLE_WORKER, &n);
    for (const struct report *r = reports; r < reports + n; r++) {
        const char *name = r->machine->name;
        /* It may know none of today's servers, and would then have no way to the new CA. */
        if (!r->machine->removing && r->code == ERR_USER_NOT_FOUND)
            return err_say(e, ERR_UNAVAILABLE,
                           "%s does not know this server yet; if that lasts, type 'stead doctor' "
                           "there",
                           name);
        if (r->machine->removing || (r->failure && r->machine->role == ROLE_WORKER))
            continue;
        if (r->failure)
            return err_say(e, ERR_UNAVAILABLE,
                           "the server %s does not respond: bring it back, or remove it", name);
        if (!trusts_exactly(f, r->json, cas))
            return err_say(e, ERR_UNAVAILABLE, "%s does not have the list of CAs yet", name);
        if (!has_only_certificates_from(f, r->json, issuer))
            return err_say(e, ERR_UNAVAILABLE, "%s has not renewed its certificates yet", name);
    }
    return 0;
}

/* Gives the certificates of the two CAs as PEM. */
static int split(struct fleet *f, const char *ret[static 2], struct err *e)
{
    cleanup_x509_chain STACK_OF(X509) *cas =
        x509_read_chain_pem(slice_str(f -> roster.settings.ca));

    if (sk_X509_num(cas) != 2)
        return err_say(e, ERR_MALFORMED, "during a rotation, the fleet's settings need two CAs");
    for (int i = 0; i < 2; i++)
        ret[i] = cert_pem(f, sk_X509_value(cas, i));
    return 0;
}

static int add_new(struct fleet *f, const void *ctx, struct err *e)
{
    const char *pem = NULL, *issuer = NULL;
    int r = registry_refresh(f, NULL, e);

    if (r < 0 || *noted(f, "next_issuer") || *noted(f, "old_issuer"))
        return r;
    r = check_machines(f, e) ?: ca_generate(f, &pem, &issuer, e);
    if (r < 0)
        return r;
    f->roster.settings.ca = text_fmt(&f->a, "%s%s", f->roster.settings.ca, pem);
    note(f, "next_issuer", issuer);
    return publish(f, e);
}

static int issue_from_new(struct fleet *f, const void *ctx, struct err *e)
{
    struct settings *s = &f->roster.settings;
    struct json *old = NULL;
    const char *cas[2] = {"", ""};
    int r = registry_refresh(f, NULL, e);

    if (r < 0 || !*noted(f, "next_issuer"))
        return r;
    r = split(f, cas, e) ?: check_machines(f, e);
    r = r
            ?: vault_call(f, "GET", text_fmt(&f->a, VAULT_PKI "/issuer/%s", s->issuer), NULL, &old,
                          e);
    if (r < 0)
        return r;
    note(f, "old_issuer", s->issuer);
    note(f, "old_key", text_member(&f->a, json_get(old, "data"), "key_id"));
    s->issuer = noted(f, "next_issuer");
    s->ca = text_fmt(&f->a, "%s%s", cas[1], cas[0]);
    note(f, "next_issuer", NULL);
    return publish(f, e);
}

static int drop_old(struct fleet *f, const void *ctx, struct err *e)
{
    struct settings *s = &f->roster.settings;
    struct arena *a = &f->a;
    const char *cas[2] = {"", ""};
    int r = registry_refresh(f, NULL, e);

    if (r < 0 || !*noted(f, "old_issuer"))
        return r;
    r = split(f, cas, e) ?: check_machines(f, e);
    r = r
            ?: vault_call(f, "POST", VAULT_PKI "/config/issuers",
                          text_object(a, "default", s->issuer, NULL), NULL, e);
    r = r
            ?: vault_call(f, "DELETE", text_fmt(a, VAULT_PKI "/issuer/%s", noted(f, "old_issuer")),
                          NULL, NULL, e);
    r = r
            ?: vault_call(f, "DELETE", text_fmt(a, VAULT_PKI "/key/%s", noted(f, "old_key")), NULL,
                          NULL, e);
    r = r ?: registry_revoke_tokens(f, e);
    if (r < 0)
        return r;
    s->ca = cas[0];
    note(f, "old_issuer", NULL);
    note(f, "old_key", NULL);
    return publish(f, e);
}

static int wait_for_machines(struct fleet *f, const void *ctx, struct err *e)
{
    return registry_refresh(f, NULL, e) ?: check_machines(f, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    struct plan plan = {f};
    int r = fleet_load_member(f, ROLE_SERVER, e) ?: registry_refresh(f, NULL, e);

    if (r < 0)
        return r;
    if (!*noted(f, "next_issuer") && !*noted(f, "old_issuer"))
        plan_add(&plan, add_new, NULL, "make a new certificate authority, and trust it too");
    if (!*noted(f, "old_issuer"))
        plan_add(&plan, issue_from_new, NULL, "issue from it, once all machines trust it");
    plan_add(
        &plan, drop_old, NULL,
        "delete the old authority and end all tokens, once all machines have new certificates");
    plan_add(&plan, wait_for_machines, NULL, "wait until no machine trusts the old authority");
    if (((const struct options *)options)->dry_run) {
        plan_show(&plan);
        return 0;
    }
    r = plan_run(&plan, e);
    if (r == 0)
        puts("The fleet has a new certificate authority. Give " CA_FILE " to clients outside it.\n"
             "Make a backup now: an older one brings the old authority back, which no worker "
             "trusts.");
    return r;
}

const struct command command_rotate_ca = {
    "rotate-ca",
    .help = "Replaces the fleet's certificate authority and all certificates, while the services "
            "go on. All servers have to be up; a worker that is off catches up by itself, as long "
            "as one "
            "of the servers that it knows remains. Type "
            "this on a server.\n\n"
            "If the command is interrupted, type it again.\n",
    COMMAND_OPTIONS(table, struct options),
    .run = run,
    .exclusive = true,
};
