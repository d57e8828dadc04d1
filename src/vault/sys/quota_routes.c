/* quota_routes: sys/quotas: the rules, and what holds for all of them. */
#include "vault/core/ident.h"
#include "vault/core/vault.h"
#include "vault/sys/quota_internal.h"

/*
 * sys/quotas/config.
 */

static const char *const flags[] = {"enable_rate_limit_audit_logging",
                                    "enable_rate_limit_response_headers"};
/* They differ only in namespaces, of which there are none. */
static const char *const exempt_lists[] = {"rate_limit_exempt_paths",
                                           "absolute_rate_limit_exempt_paths"};

static int read_config(struct request *rq)
{
    struct json *all;
    int r = quota_stored(rq, &all);

    if (r < 0)
        return r;
    const struct json *config = json_get(all, "config");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        out_bool(rq, flags[i], json_get_bool(config, flags[i], false));
    for (size_t i = 0; i < ARRAY_LEN(exempt_lists); i++)
        out_json(rq, exempt_lists[i], json_get(config, exempt_lists[i]));
    return 0;
}

static int write_config(struct request *rq)
{
    struct json *all;
    size_t n;
    int r = quota_stored(rq, &all);

    if (r < 0)
        return r;
    struct json *config = json_get(all, "config");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        if (req_given(rq, flags[i]))
            json_set_cstr(config, flags[i], json_bool(rq->arena, req_bool(rq, flags[i])));
    for (size_t i = 0; i < ARRAY_LEN(exempt_lists); i++) {
        const struct slice *paths = req_list(rq, exempt_lists[i], &n);
        if (req_given(rq, exempt_lists[i]))
            json_set_cstr(config, exempt_lists[i], json_strs(rq->arena, paths, n));
    }
    return quota_save(rq, all);
}

/*
 * sys/quotas/rate-limit.
 */

static int list_rules(struct request *rq)
{
    struct json *all, *names = json_arr(rq->arena);
    int r = quota_stored(rq, &all);

    if (r < 0)
        return r;
    json_sort(json_get(all, "rules"));
    json_each (o, json_get(all, "rules"))
        json_add(names, json_str(rq->arena, o->key));
    return out_keys(rq, names);
}

static int read_rule(struct request *rq)
{
    static const char *const shown[] = {"path", "rate", "interval", "block_interval"};
    struct json *all;
    int r = quota_stored(rq, &all);

    if (r < 0)
        return r;
    const struct json *rule = json_get_slice(json_get(all, "rules"), req_str(rq, "name"));
    if (!rule)
        return REQ_NOTHING;
    out_str(rq, "name", req_str(rq, "name"));
    out_cstr(rq, "type", "rate-limit");
    out_cstr(rq, "group_by", "ip");
    out_i64(rq, "secondary_rate", 0);
    out_bool(rq, "inheritable", json_get_bool(rule, "inheritable", !json_get_str(rule, "path").n));
    out_str(rq, "role", json_get_str(rule, "role"));
    for (size_t i = 0; i < ARRAY_LEN(shown); i++)
        out_json(rq, shown[i], json_get(rule, shown[i]));
    return 0;
}

static int delete_rule(struct request *rq)
{
    struct json *all;
    int r = quota_stored(rq, &all);

    if (r < 0 || !json_remove(json_get(all, "rules"), req_str(rq, "name")))
        return r;
    return quota_save(rq, all);
}

/* A number, or a string of one, as the number. */
static int take_rate(struct request *rq, struct json *rule)
{
    struct slice text = req_str(rq, "rate");
    struct json *rate;

    if (!req_given(rq, "rate"))
        return quota_rate(rule) > 0 ? 0 : req_fail(rq, 400, "'rate' is invalid");
    if (json_parse(rq->arena, text, &rate, NULL) < 0 || rate->kind != JSON_NUM)
        return req_fail(rq, 400, "'rate' is invalid: expected a number");
    json_set_cstr(rule, "rate", rate);
    double v = quota_rate(rule);
    return v > 0 && v <= QUOTA_RATE_MAX ? 0 : req_fail(rq, 400, "'rate' is invalid: above 0");
}

static int take_time(struct request *rq, struct json *rule, const char *name, int64_t fallback)
{
    int64_t s = req_given(rq, name) ? req_seconds(rq, name) : json_get_i64(rule, name, fallback);

    if (!s)
        s = fallback;
    if (s < fallback || s > QUOTA_TIME_MAX_S)
        return req_fail(rq, 400, "'%s' is invalid: expected %d s to a year", name, (int)fallback);
    json_set_cstr(rule, name, json_i64(rq->arena, s));
    return 0;
}

static int take_path(struct request *rq, struct json *rule)
{
    struct slice path = req_str(rq, "path");
    const struct mounts *mounts = NULL;

    if (!req_given(rq, "path")) {
        if (!json_get(rule, "path"))
            json_set_cstr(rule, "path", json_cstr(rq->arena, ""));
        return 0;
    }
    int r = path.n ? mounts_get(&rq->root, &mounts) : 0;
    if (r < 0)
        return r;
    struct slice stripped = quota_without_slash(path);
    struct slice as_mount =
        arena_fmt(rq->arena, "%.*s/", (int)stripped.n, (const char *)stripped.p);
    if (path.n && !mounts_find(mounts, as_mount))
        return req_fail(rq, 400, "invalid mount path \"%s\"", (const char *)path.p);
    bool is_mount = path.n && mounts_at(mounts, as_mount);
    json_set_cstr(rule, "path", json_str(rq->arena, is_mount ? as_mount : stripped));
    return 0;
}

static int take_role(struct request *rq, struct json *rule)
{
    if (req_given(rq, "role"))
        json_set_cstr(rule, "role", json_str(rq->arena, req_str(rq, "role")));
    return quota_role_check(rq, json_get_str(rule, "path"), json_get_str(rule, "role"));
}

static int take_inheritable(struct request *rq, struct json *rule)
{
    bool global = !json_get_str(rule, "path").n;

    json_remove(rule, SLICE_LIT("inheritable"));
    if (req_bool(rq, "inheritable") && !global)
        return req_fail(rq, 400, "only a quota without a path can be inheritable");
    if (req_given(rq, "inheritable"))
        json_set_cstr(rule, "inheritable", json_bool(rq->arena, req_bool(rq, "inheritable")));
    return 0;
}

/* Two rules for one path: which of them counts would be chance. */
static int check_alone(struct request *rq, const struct json *rules, const struct json *rule)
{
    json_each (other, rules)
        if (!slice_eq(other->key, req_str(rq, "name")) &&
            slice_eq(json_get_str(other, "path"), json_get_str(rule, "path")) &&
            slice_eq(json_get_str(other, "role"), json_get_str(rule, "role")))
            return req_fail(rq, 400,
                            "quota rule with similar properties exists under the name \"%.*s\"",
                            (int)other->key.n, (const char *)other->key.p);
    return 0;
}

static int write_rule(struct request *rq)
{
    struct json *all, *rule;
    int r = quota_stored(rq, &all);

    if (r < 0)
        return r;
    struct json *rules = json_get(all, "rules");
    rule = json_get_slice(rules, req_str(rq, "name"));
    /* Vault replaces a rule at each write, and Terraform removes a setting by leaving it out. A
     * write without a rate or a path only amends, so that it cannot make a rule global. */
    bool replaces = req_given(rq, "rate") && req_given(rq, "path");
    rule = rule && !replaces ? json_clone(rq->arena, rule) : json_obj(rq->arena);
    r = take_rate(rq, rule);
    if (r == 0)
        r = take_time(rq, rule, "interval", 1);
    if (r == 0)
        r = take_time(rq, rule, "block_interval", 0);
    if (r == 0)
        r = take_path(rq, rule);
    if (r == 0)
        r = take_role(rq, rule);
    if (r == 0)
        r = take_inheritable(rq, rule);
    if (r == 0)
        r = check_alone(rq, rules, rule);
    if (r < 0)
        return r;
    json_set_cstr(rule, "id", json_str(rq->arena, ident_uuid_arena(rq->arena)));
    json_set(rules, req_str(rq, "name"), rule);
    return quota_save(rq, all);
}

static const struct field config_fields[] = {
    {"rate_limit_exempt_paths", F_LIST, NULL, "Paths no rule holds for"},
    {"absolute_rate_limit_exempt_paths", F_LIST, NULL, "More such paths"},
    {"enable_rate_limit_audit_logging", F_BOOL, NULL, "Refused requests are audited"},
    {"enable_rate_limit_response_headers", F_BOOL, NULL, "Every answer tells what is left"},
    {NULL, F_END}};
static const struct field rule_fields[] = {
    {"type", F_STR, NULL, "rate-limit"},
    {"path", F_STR, NULL, "A mount, a path, a beginning of paths with '*'; empty: everything"},
    {"role", F_NAME, NULL, "Only logins of this role, where path is an auth method with roles"},
    {"inheritable", F_BOOL, NULL, "Kept and shown; there are no namespaces"},
    {"rate", F_STR, NULL, "Requests in an interval"},
    {"interval", F_SECONDS, NULL, "Over which they are counted"},
    {"block_interval", F_SECONDS, NULL, "How long a client that sent more is refused"},
    {NULL, F_END}};

const struct route quota_routes[] = {
    {"quotas/config", .read = read_config, .write = write_config, .fields = config_fields,
     .help = "What holds for all quotas"},
    {"quotas/rate-limit/?", .list = list_rules, .help = "The rules"},
    {"quotas/rate-limit/:name", .read = read_rule, .write = write_rule, .del = delete_rule,
     .fields = rule_fields, .help = "How many requests a client may send"},
    {NULL}};
