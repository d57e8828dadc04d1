/* status: is it there, is it open, who leads, and the word that seals it. */
#include "base/clock.h"
#include "vault/audit/health.h"
#include "vault/cluster/cluster.h"
#include "vault/cluster/storage_warning.h"
#include "vault/core/field.h"
#include "vault/core/listener_conf.h"
#include "vault/core/vault.h"
#include "vault/engine/tfstate/tfstate.h"
#include "vault/raft/node.h"
#include "vault/seal/seal.h"
#include "vault/store/store_log.h"
#include "vault/sys/tables.h"
#include "vault/token/lease.h"

/* Vault measures these between its nodes, which these do not. */
static const char *const unmeasured[] = {"echo_duration_ms", "clock_skew_ms",
                                         "replication_primary_canary_age_ms"};

/* A status code a health check may ask for. 0, or REQ_FAILED. */
static int code(struct request *rq, const char *name, int fallback, int *ret)
{
    int64_t n;

    *ret = fallback;
    if (!req_given(rq, name))
        return 0;
    n = req_int(rq, name);
    if (n < 200 || n > 599) /* 1xx would be no answer yet */
        return req_fail(rq, 400, "%s: expected an HTTP status code", name);
    *ret = (int)n;
    return 0;
}

/* A server with storage of its own is active and has no HA. */
static struct cluster_status ha_of(const struct request *rq)
{
    struct cluster_status status = {.active = true, .connected = true};

    if (rq->vault->cluster)
        cluster_status(rq->vault->cluster, &status);
    return status;
}

static void health_body(struct request *rq, bool initialized, bool sealed, bool standby)
{
    const char *mode = sealed ? "unknown" : "disabled";

    out_bool(rq, "initialized", initialized);
    out_bool(rq, "sealed", sealed);
    out_bool(rq, "standby", sealed || standby);
    out_bool(rq, "performance_standby", false);
    out_cstr(rq, "replication_performance_mode", mode);
    out_cstr(rq, "replication_dr_mode", mode);
    out_i64(rq, "server_time_utc", (int64_t)(rq->now_ns / NS_PER_S));
    out_cstr(rq, "version", rq->vault->conf.reported_version);
    out_bool(rq, "enterprise", false);
    for (size_t i = 0; i < ARRAY_LEN(unmeasured); i++)
        out_i64(rq, unmeasured[i], 0);
}

/* cluster_name and cluster_id, as seal-status has them. */
static void cluster_names(struct request *rq)
{
    struct json *status = json_obj(rq->arena);
    static const char *const names[] = {"cluster_name", "cluster_id"};

    if (seal_status(rq, status) < 0)
        return;
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (json_get(status, names[i]))
            out_json(rq, names[i], json_get(status, names[i]));
}

/* The status code does not change, because such a node still serves reads and revocations. */
static void health_of_storage(struct request *rq)
{
    const char *warning = storage_warning(rq->vault);

    if (storage_is_full(rq->vault))
        out_bool(rq, "storage_full", true);
    if (cluster_journal(rq->vault->cluster) != JOURNAL_EMPTY)
        out_bool(rq, "journal_pending", true);
    if (warning)
        out_cstr(rq, "storage_warning", warning);
}

static int health(struct request *rq)
{
    struct cluster_status ha = ha_of(rq);
    int active, sealed_code = 503, uninit = 501, standby = 429, unhealthy = 474, removed = 530;
    int initialized = seal_initialized(rq);
    bool sealed = seal_sealed(rq->vault->seal);
    int r = code(rq, "activecode", 200, &active);

    if (r == 0)
        r = code(rq, "sealedcode", 503, &sealed_code);
    if (r == 0)
        r = code(rq, "uninitcode", 501, &uninit);
    if (r == 0 && rq->vault->cluster)
        r = code(rq, "standbycode", 429, &standby);
    if (r == 0)
        r = code(rq, "haunhealthycode", 474, &unhealthy);
    if (r == 0 && rq->vault->cluster)
        r = code(rq, "removedcode", 530, &removed);
    if (r < 0 || initialized < 0)
        return r < 0 ? r : initialized;
    rq->resp.bare = true;
    health_body(rq, initialized, sealed, !ha.active);
    if (!sealed && !ha.active)
        out_bool(rq, "ha_connection_healthy", ha.connected);
    if (!sealed)
        cluster_names(rq);
    if (!sealed && audit_failing(rq->vault->audit))
        out_bool(rq, "audit_failing", true);
    if (!sealed && !ha.active && req_bool(rq, "check_audit"))
        out_bool(rq, "audit_unwritable", audit_unwritable(rq) != 0);
    if (!sealed && req_bool(rq, "check_audit") && audit_degraded(rq, !ha.active))
        out_bool(rq, "audit_degraded", true);
    const char *limit =
        !sealed && ha.active && req_bool(rq, "check_states") ? tfstate_near_limit(rq) : NULL;
    if (limit)
        out_cstr(rq, "states_limit", limit);
    if (!sealed && req_bool(rq, "check_states") && seal_was_rekeyed(rq->vault->seal))
        out_bool(rq, "rekeyed", true);
    if (!sealed && req_bool(rq, "check_states"))
        out_str(rq, "shares_id", seal_shares_id(rq));
    health_of_storage(rq);
    const uint64_t overdue = lease_overdue(rq->vault);
    if (overdue)
        out_i64(rq, "overdue_leases", (int64_t)overdue);
    if (raft_node_of(rq->vault))
        out_bool(rq, "removed_from_cluster", ha.removed);
    seal_status_redact(rq, out(rq));
    const bool fails = ha.active ? audit_is_down(rq->vault->audit) : !ha.connected;
    rq->resp.status = !initialized                             ? uninit
                      : ha.removed                             ? removed
                      : sealed                                 ? sealed_code
                      : fails                                  ? unhealthy
                      : ha.active || req_bool(rq, "standbyok") ? active
                                                               : standby;
    return 0;
}

/* A sealed node runs no Raft, but the number of its last batch orders the nodes as well. */
static int sealed_index(struct request *rq)
{
    struct log_position at = {0};
    const int r = store_txn_position(rq->root.txn, &at);

    rq->resp.bare = true;
    out_i64(rq, "raft_applied_index", (int64_t)at.index);
    return r;
}

static int leader(struct request *rq)
{
    const struct listener_conf *listeners = rq->vault->conf.listeners;
    struct cluster_status ha = ha_of(rq);

    if (ha.ha_enabled && vault_sealed(rq->vault))
        return req_bool(rq, "sealedok") && raft_node_of(rq->vault) ? sealed_index(rq) : ERR_SEALED;
    if (!ha.ha_enabled)
        ha = (struct cluster_status){0};
    if (listeners && rq->peer && listeners[rq->peer->listener].redact_addresses)
        ha.leader = (struct cluster_node){0};
    rq->resp.bare = true;
    out_bool(rq, "ha_enabled", ha.ha_enabled);
    out_bool(rq, "is_self", ha.active);
    out_str(rq, "active_time",
            ha.active ? time_rfc3339(rq->arena, ha.active_since_ns)
                      : SLICE_LIT("0001-01-01T00:00:00Z"));
    out_fmt(rq, "leader_address", "%s", ha.leader.api_addr);
    out_fmt(rq, "leader_cluster_address", "%s", ha.leader.cluster_addr);
    out_bool(rq, "performance_standby", false);
    out_i64(rq, "performance_standby_last_remote_wal", 0);
    if (ha.committed_index) {
        out_i64(rq, "raft_committed_index", (int64_t)ha.committed_index);
        out_i64(rq, "raft_applied_index", (int64_t)ha.applied_index);
    }
    return 0;
}

static int seal_vault(struct request *rq)
{
    rq->seal_after = true;
    return 0;
}

static void hand_over(void *cluster)
{
    cluster_step_down(cluster);
}

/* Without HA there is nobody to hand over to, and upstream says nothing to that either. */
static int step_down(struct request *rq)
{
    if (rq->vault->cluster)
        request_on_done(rq, hand_over, rq->vault->cluster);
    return 0;
}

static struct json *node_json(struct arena *a, const struct cluster_node *node, bool with_raft)
{
    struct json *o = json_obj(a);

    json_set_cstr(o, "hostname", json_fmt(a, "%s", node->hostname));
    json_set_cstr(o, "api_address", json_fmt(a, "%s", node->api_addr));
    json_set_cstr(o, "cluster_address", json_fmt(a, "%s", node->cluster_addr));
    json_set_cstr(o, "active_node", json_bool(a, node->is_self));
    json_set_cstr(o, "last_echo",
                  node->is_self ? json_null(a) : json_str(a, time_rfc3339(a, node->seen_ns)));
    json_set_cstr(o, "version", json_fmt(a, "%s", node->version));
    if (with_raft)
        json_set_cstr(o, "upgrade_version", json_fmt(a, "%s", node->version));
    for (size_t i = 0; i < ARRAY_LEN(unmeasured); i++)
        json_set_cstr(o, unmeasured[i], json_i64(a, 0));
    return o;
}

/* Only the active node gets here. */
static int ha_status(struct request *rq)
{
    const struct vault_conf *conf = &rq->vault->conf;
    struct cluster_node alone = {.is_self = true}, *nodes = &alone;
    struct json *list = json_arr(rq->arena);
    size_t n = 1;

    (void)gethostname(alone.hostname, sizeof alone.hostname - 1);
    (void)snprintf(alone.api_addr, sizeof alone.api_addr, "%s", conf->api_addr ?: "");
    (void)snprintf(alone.version, sizeof alone.version, "%s", conf->reported_version);
    if (rq->vault->cluster)
        nodes = cluster_nodes(rq->vault->cluster, rq->arena, &n);
    for (size_t i = 0; i < n; i++)
        json_add(list, node_json(rq->arena, &nodes[i], raft_node_of(rq->vault)));
    json_set_cstr(out(rq), "nodes", list);
    rq->resp.top_level_too = true;
    return 0;
}

static int replication(struct request *rq)
{
    static const char *const kinds[] = {"dr", "performance"};

    out_cstr(rq, "mode", "disabled");
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct json *o = json_obj(rq->arena);
        json_set_cstr(o, "mode", json_cstr(rq->arena, "disabled"));
        json_set_cstr(out(rq), kinds[i], o);
    }
    return 0;
}

static int replication_one(struct request *rq)
{
    out_cstr(rq, "mode", "disabled");
    return 0;
}

static int sanitized(struct request *rq)
{
    out(rq);
    json_each (m, rq->vault->conf.sanitized)
        out_json(rq, (const char *)arena_dup(rq->arena, m->key.p, m->key.n), m);
    return 0;
}

static const struct field leader_fields[] = {
    {"sealedok", F_BOOL, NULL, "A sealed Raft node tells how many batches it has applied"}, {NULL}};
static const struct field health_fields[] = {
    {"standbyok", F_BOOL},  {"perfstandbyok", F_BOOL},  {"activecode", F_INT},
    {"standbycode", F_INT}, {"drsecondarycode", F_INT}, {"performancestandbycode", F_INT},
    {"sealedcode", F_INT},  {"uninitcode", F_INT},      {"haunhealthycode", F_INT},
    {"removedcode", F_INT}, {"check_audit", F_BOOL},    {"check_states", F_BOOL},
    {NULL, F_END}};

const struct route status_routes[] = {
    {"health", .read = health, .fields = health_fields, .anon = true, .token_helps = true,
     .sealed_ok = true, .help = "Whether it is initialised and open, as a status code too"},
    {"leader", .read = leader, .fields = leader_fields, .anon = true, .sealed_ok = true,
     .help = "Who leads"},
    {"seal", .write = seal_vault, .sudo = true, .help = "Seals: forgets every key"},
    {"step-down", .write = step_down, .sudo = true, .help = "Gives up leadership"},
    {"ha-status", .read = ha_status, .help = "The nodes"},
    {"replication/status", .read = replication, .anon = true, .help = "There is none"},
    {"replication/dr/status", .read = replication_one, .anon = true, .help = "There is none"},
    {"replication/performance/status", .read = replication_one, .anon = true,
     .help = "There is none"},
    {"config/state/sanitized", .read = sanitized, .help = "The server's settings, without secrets"},
    {NULL}};
