#include "fleet/cluster/recover.h"

#include <time.h>

#include "fleet/backup/root_token.h"
#include "fleet/client/etcd.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/registry.h"
#include "fleet/cluster/upkeep.h"
#include "fleet/pki/cert.h"
#include "fleet/pki/rotate.h"
#include "fleet/pki/temporary_ca.h"

/* How long a repair step is retried. That covers an election, and the wait for the machines to
 * trust a new CA. */
#define WAIT_S 60

int recover_needs_certificates(struct fleet *f, struct err *e)
{
    if (f->stage != STAGE_MEMBER)
        return 0;
    /* A vault with Raft storage serves with an expired certificate, but needs one to start. */
    if (f->roster.settings.storage != STORAGE_ETCD)
        return cert_is_lost(f, identity_find("vault"));
    int usable = cert_is_usable(f, identity_find("etcd"), e);
    if (usable > 0)
        usable = cert_is_usable(f, identity_find("vault"), e);
    return usable < 0 ? usable : !usable;
}

static int read_roster(struct fleet *f, void *unused, struct err *e)
{
    etcd_disconnect(f);
    return registry_refresh(f, NULL, e);
}

/* If this server's client certificate is unusable, a temporary CA issues one. vault cannot renew it
 * before the repair, and the repair needs etcd. */
static int reach_etcd(struct fleet *f, struct err *e)
{
    int r =
        access(TEMPORARY_CA_FILE, F_OK) == 0 ? 1 : cert_is_usable(f, identity_find("client"), e);

    r = r == 0 ? temporary_ca_share(f, e) : MIN(r, 0);
    return r ?: fleet_retry(f, WAIT_S, read_roster, NULL, e);
}

static int restore_logins(struct fleet *f, const struct recovery *how, struct err *e)
{
    const struct json *shares = NULL;

    fprintf(stderr, "vault refuses this server's login, so the keys restore it: %s\n", e->msg);
    int r = how->get_shares(f, how->ctx, &shares, e) ?: reach_etcd(f, e);
    r = r ?: root_token_make(f, shares, e);
    if (r < 0)
        return r;
    r = access_set_up_vault(f, e) ?: upkeep_restore_logins(f, e);
    struct err why = {0};
    if (root_token_revoke(f, &why) < 0 && r == 0)
        return err_say(e, why.code, "revoke the temporary root token: %s", why.msg);
    return r ?: vault_log_in(f, e);
}

/* Stores the operator's unseal keys in vault if it has none, or only those from before a rekey. */
static int store_shares(struct fleet *f, const struct recovery *how, struct err *e)
{
    struct json *stored = NULL;
    int r = f->roster.settings.manual_unseal ? 1 : vault_has_current_shares(f, e);

    if (r != 0)
        return MIN(r, 0);
    r = vault_get_shares(f, &stored, e);
    const bool has_none = r == ERR_PERMISSION_DENIED;
    r = r ?: root_token_prove_shares(f, stored, e);
    if (!has_none && r != ERR_USAGE)
        return r ?: vault_put_shares(f, stored, e);
    const struct json *shares = NULL;
    r = how->get_shares(f, how->ctx, &shares, e);
    if (r < 0)
        return r;
    r = root_token_prove_shares(f, shares, e);
    if (r == ERR_USAGE)
        return err_wrap(e, r, "vault has refused the keys, so they were not stored");
    r = r ?: vault_put_shares(f, shares, e);
    if (r == 0)
        puts("vault has the current unseal keys again, with which the servers unseal each other.");
    return r;
}

int recover_shares(struct fleet *f, const struct recovery *how, struct err *e)
{
    return root_token_revoke(f, e) ?: store_shares(f, how, e);
}

static int rotate(struct fleet *f, void *unused, struct err *e)
{
    int r = registry_refresh(f, NULL, e) ?: rotate_is_needed(f, e);

    /* The CA is replaced only if that is still needed, because an agent may have replaced it
     * meanwhile. */
    if (r > 0)
        r = rotate_add(f, true, e) ?: rotate_switch(f, true, e);
    if (r < 0)
        etcd_disconnect(f);
    return r;
}

/* Returns the current year for a message, so that the operator can notice a wrong clock. */
static const char *this_year(struct fleet *f)
{
    struct tm date = {0};

    (void)gmtime_r(&(time_t){fleet_now_s()}, &date);
    return text_fmt(&f->a, "%d", date.tm_year + 1900);
}

static int replace_ca(struct fleet *f, struct err *e)
{
    fprintf(
        stderr,
        "The certificate authority is not valid in the year %s, or vault has lost its key, so a "
        "new one is made.\n",
        this_year(f));
    /* A failure becomes ERR_CONFIG, so that the caller does not retry it as if vault were still
     * starting. */
    if ((reach_etcd(f, e) ?: fleet_retry(f, WAIT_S, rotate, NULL, e)) < 0)
        return err_wrap(e, ERR_CONFIG, "replace the certificate authority");
    puts("The fleet has a new certificate authority. Give " CA_FILE " to clients outside it.");
    return 0;
}

int recover_fleet(struct fleet *f, const struct recovery *how, struct err *e)
{
    /* An earlier attempt may have been interrupted while it had a root token. */
    int r = root_token_revoke(f, e) ?: vault_log_in(f, e);

    if (r == ERR_INTERNAL)
        r = restore_logins(f, how, e);
    r = r ?: access_restore_engines(f, e) ?: store_shares(f, how, e);
    /* The CA is not replaced while this server's certificate is usable, so the operator can still
     * choose how to deal with a lost CA key. */
    r = r ?: cert_is_usable(f, identity_find("client"), e);
    if (r != 0)
        return MIN(r, 0);
    r = rotate_is_needed(f, e);
    return r > 0 ? replace_ca(f, e) : r;
}
