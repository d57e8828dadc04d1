/* counters: how many tokens and entities there are, requests there were, versions ran here. */
#include "base/clock.h"
#include "vault/core/vault.h"
#include "vault/store/metrics.h"
#include "vault/sys/tables.h"
#include "vault/sys/version.h"

/* Keys below a prefix, in one pass over them; values are not opened. */
static int add_one(void *ctx, struct slice key, struct slice value)
{
    ++*(uint64_t *)ctx;
    return 0;
}

static int count_below(struct request *rq, const char *prefix, uint64_t *ret)
{
    *ret = 0;
    return store_scan(rq->root.txn, slice_str(prefix), SLICE_EMPTY, 0, add_one, ret);
}

/* {"counters": {name: {"total": n}}} */
static int answer_total(struct request *rq, const char *name, const char *prefix)
{
    struct json *counters = json_obj(rq->arena), *one = json_obj(rq->arena);
    uint64_t n;
    int r = count_below(rq, prefix, &n);

    if (r < 0)
        return r;
    json_set_cstr(one, "total", json_i64(rq->arena, (int64_t)n));
    json_set_cstr(counters, name, one);
    json_set_cstr(out(rq), "counters", counters);
    return 0;
}

static int count_tokens(struct request *rq)
{
    return answer_total(rq, "service_tokens", "sys/token/accessor/");
}

static int count_entities(struct request *rq)
{
    return answer_total(rq, "entities", "identity/entity/");
}

/* One period: since the process began. */
static int count_requests(struct request *rq)
{
    struct json *counters = json_arr(rq->arena), *one = json_obj(rq->arena);
    struct summary requests = metric_time_read(TIME_HANDLE_REQUEST);
    struct summary logins = metric_time_read(TIME_HANDLE_LOGIN);

    json_set_cstr(one, "start_time",
                  json_str(rq->arena, time_rfc3339(rq->arena, rq->vault->started_ns)));
    json_set_cstr(one, "total", json_i64(rq->arena, (int64_t)(requests.count + logins.count)));
    json_add(counters, one);
    json_set_cstr(out(rq), "counters", counters);
    return 0;
}

/* Clients are not counted: upstream says "no content" where it has no data, and so do we. */
static int no_activity(struct request *rq)
{
    rq->resp.status = 204;
    return 0;
}

static int read_activity_config(struct request *rq)
{
    out_i64(rq, "default_report_months", 12);
    out_cstr(rq, "enabled", "disable");
    out_bool(rq, "queries_available", false);
    out_i64(rq, "retention_months", 24);
    return 0;
}

static int write_activity_config(struct request *rq)
{
    struct slice enabled = req_str(rq, "enabled");

    if (slice_eq_str(enabled, "enable"))
        return req_fail(rq, 400,
                        "this server does not count clients: \"enabled\" can be "
                        "\"disable\" or \"default\"");
    if (enabled.n && !slice_eq_str(enabled, "disable") && !slice_eq_str(enabled, "default"))
        return req_fail(rq, 400, "enabled must be one of \"default\", \"enable\", \"disable\"");
    return 0;
}

/* Nothing is tried out here. */
static int experiments(struct request *rq)
{
    json_set_cstr(out(rq), "available", json_arr(rq->arena));
    json_set_cstr(out(rq), "enabled", json_arr(rq->arena));
    return 0;
}

static const struct field activity_fields[] = {
    {"start_time", F_STR}, {"end_time", F_STR}, {"limit_namespaces", F_STR}, {NULL, F_END}};
static const struct field activity_config_fields[] = {
    {"enabled", F_STR, NULL, "enable, disable or default"},
    {"retention_months", F_INT, NULL, "Accepted"},
    {"default_report_months", F_INT, NULL, "Accepted"},
    {NULL, F_END}};

const struct route counter_routes[] = {
    {"internal/counters/requests", .read = count_requests, .help = "Requests since the start"},
    {"internal/counters/tokens", .read = count_tokens, .help = "Service tokens"},
    {"internal/counters/entities", .read = count_entities, .help = "Entities"},
    {"internal/counters/activity", .read = no_activity, .fields = activity_fields,
     .help = "Clients are not counted"},
    {"internal/counters/activity/monthly", .read = no_activity, .help = "Clients are not counted"},
    {"internal/counters/config", .read = read_activity_config, .write = write_activity_config,
     .fields = activity_config_fields, .help = "Clients are not counted"},
    {"experiments", .read = experiments, .help = "There are none"},
    {"version-history/?", .list = version_history, .help = "Which versions ran here, since when"},
    {NULL}};
