#include "fleet/machine/found.h"

#include <signal.h>

#include "base/file.h"
#include "base/out_file.h"
#include "fleet/backup/root_token.h"
#include "fleet/client/etcd.h"
#include "fleet/client/vault.h"
#include "fleet/cluster/access.h"
#include "fleet/cluster/canary.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/identity.h"
#include "fleet/core/pod_network.h"
#include "fleet/monitor/audit_log.h"
#include "fleet/pki/ca.h"
#include "fleet/rights/worker_rights.h"
#include "fleet/trust/trust.h"

/* This file under /run keeps vault's keys in memory until `stead init` is complete, in case the
 * command has to be repeated. */
#define KEYS_FILE RUN_DIR "/init.json"

int found_make_keys(struct fleet *f, enum stage stage, struct err *e)
{
    const char *ca_key = NULL, *machine = NULL;
    int r = ca_new(f, CA_LIFETIME_S, &f->roster.settings.ca, &ca_key, e)
                ?: cert_new_machine(f, &machine, e);

    f->self.voter = true;
    f->roster.machines = &f->self;
    f->roster.n = 1;
    r = r ?: fleet_save_roster(f, e) ?: fleet_write_file(f, CA_KEY_FILE, ca_key, 0600, NULL, e);
    r = r ?: fleet_write_file(f, MACHINE_FILE, machine, 0600, NULL, e);
    return r ?: fleet_set_stage(f, stage, e);
}

int found_begin(struct fleet *f, const void *ctx, struct err *e)
{
    const struct founding *how = ctx;
    const int r = how->policy ? trust_write_copy(f, how->policy, e) : 0;

    return r ?: found_make_keys(f, STAGE_FOUNDING, e);
}

int found_certificates(struct fleet *f, const void *ctx, struct err *e)
{
    return MIN(cert_renew(f, ca_sign_with_file, e), 0);
}

int found_etcd(struct fleet *f, const void *ctx, struct err *e)
{
    const char *url = etcd_peer_url(f, &f->self);
    struct members members = {0};
    int r = etcd_members(f, &members, e);

    if (r == 0 && !members_find(&members, url))
        r = members.n == 1 ? etcd_set_peer_url(f, members.v[0].id, url, e)
                           : err_say(e, ERR_CONFIG, "etcd has other members");
    r = r ?: access_set_up_etcd(f, e) ?: access_grant_etcd(f, &f->self, e);
    return r ?: etcd_enable_auth(f, e) ?: worker_rights_confine(f, e) ?: canary_store_name(f, e);
}

int found_take_root_token(struct fleet *f, struct err *e)
{
    const char *token = getenv("VAULT_TOKEN"), *home = getenv("HOME");

    if ((!token || !*token) && home)
        (void)fleet_read_file(f, text_fmt(&f->a, "%s/.vault-token", home), &token, e);
    f->vault_token = text_copy(&f->a, slice_trim(slice_str(token), " \t\r\n"));
    if (*f->vault_token)
        return 0;
    return err_say(
        e, ERR_CONFIG,
        "this machine's vault is initialized: set VAULT_TOKEN to its root token, and have "
        "its unseal keys at hand");
}

static int print_keys(const struct json *keys, struct err *e)
{
    const struct slice token = json_get_str(keys, "root_token");
    size_t n = 0;

    (void)putchar('\n');
    json_each (share, json_get(keys, "keys_base64"))
        printf("Unseal Key %zu: %.*s\n", ++n, (int)share->text.n, share->text.p);
    printf("\nInitial Root Token: %.*s\n\n"
           "Keep these apart from this machine and from each other. They are not shown again,\n"
           "and without %" PRId64 " of the keys neither vault nor a backup can be opened.\n\n",
           (int)token.n, token.p, json_get_i64(keys, "threshold", 0));
    const int r = out_file_flush(stdout);
    return r < 0 ? err_set(e, r, "print vault's keys") : 0;
}

static int initialize(struct fleet *f, const struct founding *how, struct err *e)
{
    struct json *body = json_obj(&f->a), *keys = NULL;
    sigset_t all, before;

    json_set_cstr(body, "secret_shares", json_i64(&f->a, how->shares));
    json_set_cstr(body, "secret_threshold", json_i64(&f->a, how->threshold));
    /* Signals are blocked from the request until the file is written, because the unseal keys exist
     * only in this response. */
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, &before);
    int r = vault_call_anonymous(f, "PUT", "sys/init", body, &keys, e);
    if (r == 0) {
        json_set_cstr(keys, "threshold", json_i64(&f->a, how->threshold));
        r = fleet_write_record(f, KEYS_FILE, keys, e);
        if (r < 0)
            (void)print_keys(keys, &(struct err){0});
    }
    sigprocmask(SIG_SETMASK, &before, NULL);
    return r;
}

/* With Raft storage, this may be a vault that is being taken over, so nothing is deleted. */
static const char *advise_without_keys(struct fleet *f)
{
    if (f->roster.settings.storage == STORAGE_ETCD)
        return "If they were never shown, vault is empty: type 'systemctl stop stead-vault; stead "
               "etcdctl del --prefix " VAULT_ETCD_PREFIX "'";
    return text_fmt(&f->a,
                    "Only if vault had no data before 'stead init', and they were never shown, "
                    "type 'systemctl stop stead-vault' and move the contents of %s aside",
                    f->vault_dir);
}

/* Gives the unseal keys, and sets the root token. This is done once, although the step may be
 * repeated. */
static int take_keys(struct fleet *f, unsigned threshold, struct json **ret, struct err *e)
{
    struct json *keys = NULL;
    const char *text;
    int r = fleet_read_file(f, KEYS_FILE, &text, e);

    if (r == -ENOENT && found_take_root_token(f, e) == 0)
        return vault_ask_shares(f, threshold, ret, e);
    /* An earlier `stead init` may have initialized vault, and been killed before it had saved the
     * keys. */
    if (r == -ENOENT && !*f->roster.settings.issuer)
        return err_say(e, ERR_CONFIG, "%s. %s. Then type this command again", e->msg,
                       advise_without_keys(f));
    if (r == -ENOENT)
        return ERR_CONFIG;
    r = r ?: json_parse_object(&f->a, slice_str(text), &keys, e) ?: print_keys(keys, e);
    if (r < 0)
        return r;
    f->vault_token = text_member(&f->a, keys, "root_token");
    *ret = json_arr(&f->a);
    json_each (share, json_get(keys, "keys_base64"))
        if ((*ret)->n < threshold)
            json_add(*ret, json_str(&f->a, share->text));
    return 0;
}

/* A vault that is unsealed already, as when the command is typed again, checks no keys. Those that
 * the operator has typed are therefore proven before they are stored. */
static int unseal(struct fleet *f, const struct json *shares, struct err *e)
{
    const char *root_token = f->vault_token;
    int r = vault_try_shares(f, shares, e);

    if (r != VAULT_UNSEALED || access(KEYS_FILE, F_OK) == 0)
        return MIN(r, 0);
    r = root_token_revoke(f, e) ?: root_token_prove_shares(f, shares, e);
    f->vault_token = root_token;
    return r == ERR_USAGE ? err_wrap(e, r, "vault has refused the keys") : r;
}

static int set_up_vault(struct fleet *f, void *shares, struct err *e)
{
    const char *cert = NULL;
    int r = unseal(f, shares, e) ?: audit_log_enable(f, e) ?: access_set_up_vault(f, e);

    if (r == 0 && !*f->roster.settings.issuer)
        r = ca_import(f, e) ?: fleet_save_roster(f, e);
    r = r ?: cert_read_public(f, MACHINE_FILE, &cert, e) ?: access_grant_vault(f, &f->self, cert, e);
    return r ?: vault_put_shares(f, shares, e);
}

int found_vault(struct fleet *f, const void *ctx, struct err *e)
{
    struct json *shares = NULL;
    unsigned threshold = 0;
    int r = vault_state(f, &threshold, e);

    if (r == VAULT_UNINITIALIZED)
        r = initialize(f, ctx, e) ?: vault_state(f, &threshold, e);
    r = r < 0 ? r : take_keys(f, threshold, &shares, e);
    if (r < 0)
        return r;
    /* The retries are here, so that the keys are shown or asked for only once. */
    r = fleet_retry(f, 60, set_up_vault, shares, e);
    f->vault_token = NULL;
    return r < 0 ? ERR_CONFIG : 0;
}

static int put_settings(struct fleet *f, struct err *e)
{
    struct settings *s = &f->roster.settings;
    const char *policy = NULL;

    if (!s->trusted)
        return registry_put_settings(f, s, e);
    return trust_get_text(f, &policy, e) ?: registry_put_policy(f, s, policy, e);
}

int found_registry(struct fleet *f, const void *ctx, struct err *e)
{
    struct machine stored;
    int r = registry_get_machine(f, f->self.name, &stored, e);

    if (r == ERR_NOT_FOUND)
        r = registry_put_machine(f, &f->self, e);
    r = r ?: registry_refresh(f, NULL, e);
    /* If another fleet's settings are there, this write fails. */
    if (r == ERR_CONFIG)
        r = put_settings(f, e) ?: registry_refresh(f, NULL, e);
    return r;
}

int found_pod_network(struct fleet *f, const void *ctx, struct err *e)
{
    const char *config = pod_network_flannel_config(&f->a, f->roster.settings.pod_network,
                                                    pod_network_backend(&f->roster.settings));
    const struct kv_write w = {SLICE_LIT(NETWORK_KEY), slice_str(config), .when = KV_CREATE};
    struct kv *kv = NULL;
    const int r = etcd_connect(f, &kv, e) ?: kv_put(kv, &w, NULL, e);

    return MIN(r, 0);
}

int found_rkt_network(struct fleet *f, const void *ctx, struct err *e)
{
    const int r = file_make_dirs(AT_FDCWD, "/etc/rkt/net.d", 0755);

    if (r < 0)
        return err_set(e, r, "make the directory of " RKT_NETWORK_FILE);
    if (access(RKT_NETWORK_FILE, F_OK) == 0)
        return 0;
    return fleet_write_file(
        f, RKT_NETWORK_FILE,
        "{\"name\": \"pods\", \"type\": \"flannel\", \"delegate\": {\"isDefaultGateway\": true}}\n",
        0644, NULL, e);
}

int found_end(struct fleet *f, const void *ctx, struct err *e)
{
    return fleet_set_stage(f, STAGE_MEMBER, e) ?: fleet_remove_file(KEYS_FILE, e);
}

int found_forget_keys(struct err *e)
{
    return fleet_remove_file(KEYS_FILE, e) ?: fleet_remove_file(CA_KEY_FILE, e);
}
