/* status: is it there, is it open, who leads, and the word that seals it. */
#include "base/clock.h"
#include "vault/core/field.h"
#include "vault/core/vault.h"
#include "vault/seal/seal.h"
#include "vault/sys/tables.h"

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

static void health_body(struct request *rq, bool initialized, bool sealed)
{
    const char *mode = sealed ? "unknown" : "disabled";

    out_bool(rq, "initialized", initialized);
    out_bool(rq, "sealed", sealed);
    out_bool(rq, "standby", sealed);
    out_bool(rq, "performance_standby", false);
    out_cstr(rq, "replication_performance_mode", mode);
    out_cstr(rq, "replication_dr_mode", mode);
    out_i64(rq, "server_time_utc", (int64_t)(rq->now_ns / NS_PER_S));
    out_cstr(rq, "version", rq->vault->conf.reported_version);
    out_bool(rq, "enterprise", false);
    /* These three measure the distance to other nodes, of which there are none. */
    out_i64(rq, "echo_duration_ms", 0);
    out_i64(rq, "clock_skew_ms", 0);
    out_i64(rq, "replication_primary_canary_age_ms", 0);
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

static int health(struct request *rq)
{
    int active, sealed_code = 503, uninit = 501;
    int initialized = seal_initialized(rq);
    bool sealed = seal_sealed(rq->vault->seal);
    int r = code(rq, "activecode", 200, &active);

    if (r == 0)
        r = code(rq, "sealedcode", 503, &sealed_code);
    if (r == 0)
        r = code(rq, "uninitcode", 501, &uninit);
    if (r < 0 || initialized < 0)
        return r < 0 ? r : initialized;
    rq->resp.bare = true;
    health_body(rq, initialized, sealed);
    if (!sealed)
        cluster_names(rq);
    seal_status_redact(rq, out(rq));
    rq->resp.status = !initialized ? uninit : sealed ? sealed_code : active;
    return 0;
}

static int leader(struct request *rq)
{
    rq->resp.bare = true;
    out_bool(rq, "ha_enabled", false);
    out_bool(rq, "is_self", false);
    out_cstr(rq, "active_time", "0001-01-01T00:00:00Z");
    out_cstr(rq, "leader_address", "");
    out_cstr(rq, "leader_cluster_address", "");
    out_bool(rq, "performance_standby", false);
    out_i64(rq, "performance_standby_last_remote_wal", 0);
    return 0;
}

static int seal_vault(struct request *rq)
{
    rq->seal_after = true;
    return 0;
}

/* One node: there is nobody to hand over to, and upstream says nothing to that either. */
static int step_down(struct request *rq)
{
    return 0;
}

static int ha_status(struct request *rq)
{
    char host[256] = "";
    struct json *nodes = json_arr(rq->arena), *n = json_obj(rq->arena);

    gethostname(host, sizeof host - 1);
    json_set_cstr(
        n, "hostname",
        json_str(rq->arena, slice_of(arena_dup(rq->arena, host, strlen(host)), strlen(host))));
    json_set_cstr(n, "api_address",
                  json_cstr(rq->arena, rq->vault->conf.api_addr ? rq->vault->conf.api_addr : ""));
    json_set_cstr(n, "cluster_address", json_cstr(rq->arena, ""));
    json_set_cstr(n, "active_node", json_bool(rq->arena, true));
    json_set_cstr(n, "last_echo", json_null(rq->arena));
    json_set_cstr(n, "version", json_cstr(rq->arena, rq->vault->conf.reported_version));
    json_add(nodes, n);
    json_set_cstr(out(rq), "nodes", nodes);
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

static const struct field health_fields[] = {
    {"standbyok", F_BOOL},  {"perfstandbyok", F_BOOL},  {"activecode", F_INT},
    {"standbycode", F_INT}, {"drsecondarycode", F_INT}, {"performancestandbycode", F_INT},
    {"sealedcode", F_INT},  {"uninitcode", F_INT},      {NULL, F_END}};

const struct route status_routes[] = {
    {"health", .read = health, .fields = health_fields, .anon = true, .token_helps = true,
     .sealed_ok = true, .help = "Whether it is initialised and open, as a status code too"},
    {"leader", .read = leader, .anon = true, .sealed_ok = true, .help = "Who leads"},
    {"seal", .write = seal_vault, .sudo = true, .help = "Seals: forgets every key"},
    {"step-down", .write = step_down, .sudo = true, .help = "Gives up leadership"},
    {"ha-status", .read = ha_status, .help = "The nodes"},
    {"replication/status", .read = replication, .anon = true, .help = "There is none"},
    {"replication/dr/status", .read = replication_one, .anon = true, .help = "There is none"},
    {"replication/performance/status", .read = replication_one, .anon = true,
     .help = "There is none"},
    {"config/state/sanitized", .read = sanitized, .help = "The server's settings, without secrets"},
    {NULL}};
