#include "fleet/client/vault.h"

#include "base/clock.h"
#include "cli/ask.h"
#include "fleet/client/https.h"
#include "fleet/cluster/registry.h"
#include "fleet/core/identity.h"
#include "fleet/core/token.h"
#include "fleet/machine/auto_unseal.h"
#include "fleet/pki/cert.h"
#include "fleet/client/cert_cache.h"

/* The timeout of a request. vault itself waits up to 7.5 s for etcd. */
#define TIMEOUT_MS       10000
#define PROBE_TIMEOUT_MS 1500
#define SHARES_NAME      "unseal"
#define SHARES_PATH      VAULT_STORE "/" SHARES_NAME
/* A report has to be gathered within six seconds, even if the active vault hangs. */
#define REKEY_CHECK_NS (3 * NS_PER_S)

static int failure_of(struct fleet *f, const char *path, int status, const struct json *response,
                      struct err *e)
{
    const char *message = text_vault_error(&f->a, response);
    const int code = status == 404   ? ERR_NOT_FOUND
                     : status == 403 ? ERR_PERMISSION_DENIED
                     : status == 400 ? ERR_USAGE
                                     : ERR_UNAVAILABLE;

    if (status == 503 && strstr(message, "sealed"))
        return err_say(e, ERR_SEALED, "vault is sealed: type 'stead unseal' on a server");
    return err_say(e, code, "vault's %s: status %d%s%s", path, status, *message ? ": " : "",
                   message);
}

static unsigned time_left_ms(const struct fleet *f)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);

    if (!f->vault_deadline_ns)
        return UINT_MAX;
    return 1 + (unsigned)((MAX(f->vault_deadline_ns, now_ns) - now_ns) / NS_PER_MS);
}

static int request(struct fleet *f, struct https_request rq, struct json **ret, struct err *e)
{
    const struct identity *id = identity_find("vault");
    const char *file = identity_file(&f->a, id), *path = rq.path;
    cleanup_x509 X509 *cert = NULL;
    struct json *response;
    const int r = cert_cache_read(file, &cert);

    if (r < 0)
        return err_set(e, r, "read %s", file);
    rq.host = LOOPBACK;
    rq.port = PORT_VAULT;
    rq.path = text_fmt(&f->a, "/v1/%s", path);
    rq.tls = (struct tls_files){.cert = MACHINE_FILE,
                                .key = MACHINE_FILE,
                                .trusted_ca = CA_FILE,
                                .allowed_cn = identity_common_name(&f->a, id, &f->self),
                                .pinned_key = cert_fingerprint(f, cert)};
    rq.timeout_ms = MIN(rq.timeout_ms ?: TIMEOUT_MS, time_left_ms(f));
    const int status = https_send(f, &rq, &response, e);
    if (status < 0)
        return err_wrap(e, status, "vault");
    if (ret)
        *ret = response;
    return status >= 300 ? failure_of(f, path, status, response, e) : 0;
}

int vault_call_anonymous(struct fleet *f, const char *method, const char *path,
                         const struct json *body, struct json **ret, struct err *e)
{
    return request(f, (struct https_request){.method = method, .path = path, .body = body}, ret, e);
}

static int log_in(struct fleet *f, unsigned timeout_ms, struct err *e)
{
    const char *role = text_fmt(&f->a, "server.%s", f->self.name);
    struct json *response = NULL;
    const struct https_request rq = {.method = "POST",
                                     .path = VAULT_AUTH "/login",
                                     .body = text_object(&f->a, "name", role, NULL),
                                     .timeout_ms = timeout_ms};
    const int r = request(f, rq, &response, e);

    /* A refused login becomes ERR_INTERNAL, so that the caller does not take it for a refusal of
     * its own request. */
    if (r < 0)
        return fleet_is_transient(r) ? r : ERR_INTERNAL;
    f->vault_token = text_member(&f->a, json_get(response, "auth"), "client_token");
    return 0;
}

int vault_log_in(struct fleet *f, struct err *e)
{
    return f->vault_token ? 0 : log_in(f, 0, e);
}

int vault_call(struct fleet *f, const char *method, const char *path, const struct json *body,
               struct json **ret, struct err *e)
{
    const int r = vault_log_in(f, e);
    const struct https_request rq = {
        .method = method, .path = path, .body = body, .vault_token = f->vault_token};

    return r ?: request(f, rq, ret, e);
}

int vault_list(struct fleet *f, const char *path, const struct json **ret, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", text_fmt(&f->a, "%s?list=true", path), NULL, &response, e);

    *ret = json_get(json_get(response, "data"), "keys");
    return r == ERR_NOT_FOUND ? 0 : r;
}

int vault_touch(struct fleet *f, const char *path, unsigned timeout_ms, struct err *e)
{
    int r = f->vault_token ? 0 : log_in(f, timeout_ms, e);
    const struct https_request rq = {
        .method = "GET", .path = path, .vault_token = f->vault_token, .timeout_ms = timeout_ms};

    r = r ?: request(f, rq, NULL, e);
    return r == ERR_NOT_FOUND ? 0 : r;
}

static int read_state(struct fleet *f, unsigned timeout_ms, unsigned *ret_threshold, struct err *e)
{
    const struct https_request rq = {
        .method = "GET", .path = "sys/seal-status", .timeout_ms = timeout_ms};
    struct json *status = NULL;
    const int r = request(f, rq, &status, e);

    if (r < 0)
        return r;
    if (ret_threshold)
        *ret_threshold = (unsigned)json_get_i64(status, "t", 0);
    if (!json_get_bool(status, "initialized", false))
        return VAULT_UNINITIALIZED;
    return json_get_bool(status, "sealed", true) ? VAULT_SEALED : VAULT_UNSEALED;
}

int vault_state(struct fleet *f, unsigned *ret_threshold, struct err *e)
{
    return read_state(f, TIMEOUT_MS, ret_threshold, e);
}

int vault_probe(struct fleet *f, struct err *e)
{
    return read_state(f, PROBE_TIMEOUT_MS, NULL, e);
}

int vault_probe_path(struct fleet *f, const char *path, struct err *e)
{
    const struct https_request rq = {.method = "GET", .path = path, .timeout_ms = PROBE_TIMEOUT_MS};

    return request(f, rq, NULL, e);
}

int vault_is_active(struct fleet *f, struct err *e)
{
    const struct https_request rq = {
        .method = "GET", .path = "sys/leader", .timeout_ms = PROBE_TIMEOUT_MS};
    struct json *leader = NULL;

    return request(f, rq, &leader, e) ?: json_get_bool(leader, "is_self", false);
}

static int join_raft(struct fleet *f, struct err *e)
{
    int r = err_say(e, ERR_CONFIG, "vault is not initialized");
    struct machine own = {0};

    if (f->roster.settings.storage != STORAGE_RAFT)
        return r;
    const int found = registry_get_machine(f, f->self.name, &own, &(struct err){0});
    /* A server that is being removed must not join vault's Raft cluster. The removal would not know
     * of the new node, which would then count for vault's quorum. */
    if (own.removing || found == ERR_NOT_FOUND || found == ERR_PERMISSION_DENIED)
        return err_say(e, ERR_CONFIG, "%s seems to have been removed, so its vault stays sealed",
                       f->self.name);
    roster_each_server (m, &f->roster) {
        const char *url = text_url(&f->a, m->address, PORT_VAULT);
        const struct json *body = text_object(&f->a, "leader_api_addr", url, "leader_ca_cert",
                                              f->roster.settings.ca, NULL);
        if (r < 0 && strcmp(m->name, f->self.name) != 0)
            r = vault_call_anonymous(f, "POST", "sys/storage/raft/join", body, NULL, e);
    }
    return r < 0 ? ERR_UNAVAILABLE : 0;
}

int vault_try_shares(struct fleet *f, const struct json *shares, struct err *e)
{
    struct json *reset = json_obj(&f->a), *status = NULL;
    /* The shares of two tasks must not be mixed in one attempt. */
    cleanup_shared_lock int lock = fleet_lock_shared("unseal", TIMEOUT_MS, e);
    int r = lock < 0 ? lock : vault_state(f, NULL, e);
    int64_t given = 0;

    if (r < 0 || r == VAULT_UNSEALED)
        return r;
    json_set_cstr(reset, "reset", json_bool(&f->a, true));
    r = r == VAULT_UNINITIALIZED ? join_raft(f, e) : 0;
    if (r < 0)
        return r;
    /* vault's TPM or an operator may unseal it at any moment. It then refuses the reset, already
     * while its status says sealed, or is unsealed before it has enough of these shares. */
    r = vault_call_anonymous(f, "PUT", "sys/unseal", reset, NULL, e);
    if (r == ERR_USAGE)
        return vault_state(f, NULL, &(struct err){0}) == VAULT_UNSEALED
                   ? VAULT_UNSEALED
                   : err_say(e, ERR_UNAVAILABLE, "vault is being unsealed");
    json_each (share, shares) {
        const struct json *body = text_object(&f->a, "key", text_copy(&f->a, share->text), NULL);
        r = r ?: vault_call_anonymous(f, "PUT", "sys/unseal", body, &status, e);
        if (r < 0)
            return r;
        given++;
        if (!json_get_bool(status, "sealed", true))
            return given < json_get_i64(status, "t", 0) ? VAULT_UNSEALED : 0;
    }
    if (r < 0)
        return r;
    /* A node that has just joined a Raft cluster stays sealed until it has the data. */
    if (status && json_get_i64(status, "progress", 0) == 0)
        return err_say(e, ERR_UNAVAILABLE, "vault has taken the shares, and waits for its data");
    (void)vault_call_anonymous(f, "PUT", "sys/unseal", reset, NULL, e);
    return err_say(e, ERR_USAGE, "vault needs %" PRId64 " different unseal keys",
                   json_get_i64(status, "t", 0));
}

int vault_unseal(struct fleet *f, const struct json *shares, struct err *e)
{
    const int r = vault_try_shares(f, shares, e);

    return MIN(r, 0);
}

int vault_ask_shares(struct fleet *f, unsigned n, struct json **ret, struct err *e)
{
    *ret = json_arr(&f->a);
    for (bool more = true; more && (*ret)->n < n;) {
        const char *question = text_fmt(&f->a, "Unseal key %zu of %u: ", (*ret)->n + 1, n);
        const bool terminal = isatty(STDIN_FILENO);
        cleanup_free char *line = terminal ? ask_secret(question) : ask_line(&more);
        const size_t before = (*ret)->n;
        /* Only words that look like unseal keys are taken, because the input may be a file with all
         * that 'stead init' has printed, and the operator's notes. */
        struct slice rest = slice_str(line), share;
        while ((*ret)->n < n && (share = token_next_share(&rest)).n)
            json_add(*ret, json_cstr(&f->a, text_copy(&f->a, share)));
        if (terminal && *line && (*ret)->n == before)
            (void)fputs("That is no unseal key, which has 44 characters.\n", stderr);
        more &= *line || !terminal;
        explicit_bzero(line, strlen(line));
    }
    if ((*ret)->n < n)
        return err_say(e, ERR_USAGE,
                       "vault needs %u unseal keys, and %zu were given; each has 44 characters, "
                       "and a file of them is ASCII or UTF-8",
                       n, (*ret)->n);
    return 0;
}

int vault_raft_members(struct fleet *f, struct members *ret, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", "sys/storage/raft/autopilot/state", NULL, &response, e);
    const struct json *nodes = json_get(json_get(response, "data"), "servers");

    if (r < 0 || !nodes)
        return r ?: err_say(e, ERR_MALFORMED, "vault has not listed its nodes");
    *ret = (struct members){arena_alloc(&f->a, nodes->n * sizeof *ret->v)};
    assert(ret->v);
    json_each (node, nodes) {
        const char *name = text_copy(&f->a, node->key);
        ret->v[ret->n++] =
            (struct member){.name = name,
                            .peer_url = name,
                            .voter = !slice_eq_str(json_get_str(node, "status"), "non-voter"),
                            .up = json_get_bool(node, "healthy", false)};
    }
    return 0;
}

/* Gives vault's name for the unseal keys that are in force, or "" if it has none. */
static int read_shares_id(struct fleet *f, const char **ret, struct err *e)
{
    static const char path[] = "sys/health?standbyok=true&haunhealthycode=200&check_states=true";
    struct json *health = NULL;
    const int r = vault_call_anonymous(f, "GET", path, NULL, &health, e);

    *ret = text_member(&f->a, health, "shares_id");
    return r;
}

/* Returns 1 if the stored keys were stored under that name, 0, or a failure. */
static int has_shares_of(struct fleet *f, const char *id, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", SHARES_PATH, NULL, &response, e);

    if (r < 0)
        return r == ERR_NOT_FOUND ? 0 : r;
    return *id && slice_eq_str(json_get_str(json_get(response, "data"), "shares_id"), id);
}

int vault_has_current_shares(struct fleet *f, struct err *e)
{
    const char *id = "";

    return read_shares_id(f, &id, e) ?: has_shares_of(f, id, e);
}

int vault_check_rekey(struct fleet *f, const struct json *health, struct err *e)
{
    const char *id = text_member(&f->a, health, "shares_id"), *renewed = "";
    const bool has_rekeyed = json_get_bool(health, "rekeyed", false);

    if (f->roster.settings.manual_unseal || (!*id && !has_rekeyed))
        return 0;
    /* The file spares each report an audited read. It also reveals a rekey that this process of
     * vault does not know of, because an earlier one or another server has done it. */
    const bool has_file = fleet_read_file(f, SHARES_ID_FILE, &renewed, NULL) == 0;
    if (has_file && *id && strcmp(renewed, id) == 0)
        return 0;
    f->vault_deadline_ns = clock_mono_ns(&clock_system) + REKEY_CHECK_NS;
    const int r = has_file || has_rekeyed ? has_shares_of(f, id, e) : 1;
    f->vault_deadline_ns = 0;
    if (r < 0)
        return err_wrap(e, r, "check the stored unseal keys after a rekey");
    if (r == 0)
        return err_say(e, ERR_SEALED,
                       "vault has been rekeyed, so the stored unseal keys no longer unseal it: "
                       "type 'stead unseal' with the new keys");
    (void)fleet_write_file(f, SHARES_ID_FILE, id, 0600, NULL, NULL);
    return 0;
}

int vault_put_shares(struct fleet *f, const struct json *shares, struct err *e)
{
    const char *id = "";

    if (f->roster.settings.manual_unseal)
        return 0;
    const int r = read_shares_id(f, &id, e);
    if (r < 0)
        return r;
    struct json *body = text_object(&f->a, "shares_id", id, NULL);
    json_set_cstr(body, "keys", json_clone(&f->a, shares));
    /* Removing this file makes the agent renew this server's own copy of the unseal keys at
     * once. */
    return vault_call(f, "PUT", SHARES_PATH, body, NULL, e)
               ?: fleet_remove_file(AUTO_UNSEAL_DUE_FILE, e);
}

int vault_check_has_shares(struct fleet *f, struct err *e)
{
    const struct json *names = NULL;

    if (f->roster.settings.manual_unseal)
        return 0;
    const int r = vault_list(f, VAULT_STORE "/", &names, e);
    if (r < 0 || text_array_has(names, SHARES_NAME))
        return r;
    return err_say(e, ERR_NOT_FOUND,
                   "vault has lost the unseal keys with which servers unseal each other: type "
                   "'stead unseal'");
}

int vault_get_shares(struct fleet *f, struct json **ret, struct err *e)
{
    struct json *response = NULL;
    const int r = vault_call(f, "GET", SHARES_PATH, NULL, &response, e);

    *ret = json_get(json_get(response, "data"), "keys");
    if (r == ERR_NOT_FOUND || (r == 0 && !*ret))
        return err_say(e, ERR_PERMISSION_DENIED, "vault keeps no unseal keys");
    return r;
}
