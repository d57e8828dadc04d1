/* token_roles: auth/token/roles: what tokens made through a role may be. Stored as it is shown. */
#include "net/ip.h"
#include "vault/core/engine.h"
#include "vault/core/names.h"
#include "vault/token/token_store.h"

static struct slice role_key(struct request *rq, struct slice name)
{
    return view_keyf(&rq->root, "sys/token/role/%.*s", SLICE_ARG(name));
}

int token_role(struct request *rq, struct slice name, const struct json **ret)
{
    return memo_get_json(&rq->root, role_key(rq, name), ret);
}

static int exists(struct request *rq)
{
    const struct json *role;
    int r = token_role(rq, req_str(rq, "role_name"), &role);

    return r == -ENOENT ? 0 : r < 0 ? r : 1;
}

static int list(struct request *rq)
{
    struct json *keys;
    int r = view_list(&rq->root, slice_str("sys/token/role/"), SLICE_EMPTY, 0, &keys);

    return r < 0 ? r : out_keys(rq, keys);
}

static int read_role(struct request *rq)
{
    const struct json *role;
    int r = token_role(rq, req_str(rq, "role_name"), &role);

    if (r == -ENOENT)
        return REQ_NOTHING;
    if (r < 0)
        return r;
    json_each (it, role)
        json_set(out(rq), it->key, json_clone(rq->arena, it));
    return 0;
}

static int del(struct request *rq)
{
    return view_delete(&rq->root, role_key(rq, req_str(rq, "role_name")));
}

enum kind { CIDRS, NAMES, SECONDS, NUMBER, TRUTH, TEXT };

/* A row a member: what a new role has, and an older name that is taken and shown as well. */
static const struct {
    const char *name, *older;
    enum kind kind;
    bool if_set; /* shown only when not empty */
} members[] = {
    {"allowed_policies", NULL, NAMES, false},
    {"allowed_policies_glob", NULL, NAMES, false},
    {"disallowed_policies", NULL, NAMES, false},
    {"disallowed_policies_glob", NULL, NAMES, false},
    {"allowed_entity_aliases", NULL, NAMES, false},
    {"orphan", NULL, TRUTH, false},
    {"renewable", NULL, TRUTH, false},
    {"path_suffix", NULL, TEXT, false},
    {"token_period", "period", SECONDS, false},
    {"token_explicit_max_ttl", "explicit_max_ttl", SECONDS, false},
    {"token_bound_cidrs", "bound_cidrs", CIDRS, true},
    {"token_type", NULL, TEXT, false},
    {"token_num_uses", NULL, NUMBER, true},
    {"token_no_default_policy", NULL, TRUTH, false},
};

static struct json *list_value(struct request *rq, const char *name, enum kind kind)
{
    size_t n;
    struct slice *v = req_list(rq, name, &n);

    if (kind == NAMES)
        return json_strs(rq->arena, v, n ? names_sort(v, n) : 0);
    for (size_t i = 0; i < n; i++)
        v[i] = names_short_cidr(v[i]);
    return json_strs(rq->arena, v, n);
}

static struct json *value(struct request *rq, const char *name, enum kind kind)
{
    switch (kind) {
    case CIDRS:
    case NAMES:
        return list_value(rq, name, kind);
    case SECONDS:
        return json_i64(rq->arena, req_seconds(rq, name));
    case NUMBER:
        return json_i64(rq->arena, req_int(rq, name));
    case TRUTH:
        return json_bool(rq->arena, req_bool(rq, name));
    case TEXT:
        return json_str(rq->arena, req_str(rq, name));
    }
    return NULL;
}

static bool is_empty(const struct json *v)
{
    return (v->kind == JSON_ARR && !v->n) || slice_eq_str(v->text, "0");
}

/* What was sent, else what was there, else the default. */
static void take_member(struct request *rq, const struct json *before, struct json *role, size_t i)
{
    const char *name = members[i].name, *older = members[i].older;
    const char *given = older && req_given(rq, older) && !req_given(rq, name) ? older : name;
    const struct json *kept = json_get(before, name);
    struct json *v = kept && !req_given(rq, given) ? json_clone(rq->arena, kept)
                                                   : value(rq, given, members[i].kind);

    if (!v || (members[i].if_set && is_empty(v)))
        return;
    json_set_cstr(role, name, v);
    if (older && (!members[i].if_set || req_given(rq, older) || json_get(before, older)))
        json_set_cstr(role, older, json_clone(rq->arena, v));
}

static bool suffix_ok(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];
        bool word =
            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
        if (!word && (i == 0 || i == s.n - 1 || (c != '-' && c != '.')))
            return false;
    }
    return true;
}

static int check_numbers(struct request *rq, const struct json *role)
{
    if (json_get_i64(role, "token_period", 0) < 0)
        return req_fail(rq, 400, "'token_period' cannot be negative");
    if (json_get_i64(role, "token_explicit_max_ttl", 0) < 0)
        return req_fail(rq, 400, "'token_explicit_max_ttl' cannot be negative");
    if (json_get_i64(role, "token_num_uses", 0) < 0)
        return req_fail(rq, 400, "'token_num_uses' cannot be negative");
    return 0;
}

static int check_batch(struct request *rq, const struct json *role)
{
    const char *what = !json_get_bool(role, "orphan", false)     ? "non-orphan tokens"
                       : json_get_i64(role, "token_period", 0)   ? "periodic tokens"
                       : json_get_bool(role, "renewable", false) ? "renewable tokens"
                       : json_get_i64(role, "token_explicit_max_ttl", 0)
                           ? "tokens with an explicit max TTL"
                           : NULL;

    if (!what || !slice_eq_str(json_get_str(role, "token_type"), "batch"))
        return 0;
    return req_fail(rq, 400, "'token_type' cannot be 'batch' when role is set to generate %s",
                    what);
}

static int check_type(struct request *rq, const struct json *role)
{
    static const char *const types[] = {"default-service", "default-batch", "service", "batch"};
    struct slice type = json_get_str(role, "token_type");

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (slice_eq_str(type, types[i]))
            return check_batch(rq, role);
    return req_fail(rq, 400, "invalid 'token_type' value \"%.*s\"", SLICE_ARG(type));
}

static int check_role(struct request *rq, const struct json *role)
{
    if (!suffix_ok(json_get_str(role, "path_suffix")))
        return req_fail(rq, 400,
                        "given role path suffix contains invalid characters; must match "
                        "\\w[\\w-.]+\\w");
    json_each (it, json_get(role, "token_bound_cidrs")) {
        if (!cidr_valid(it->text))
            return req_fail(rq, 400, "error parsing address \"%.*s\": invalid CIDR",
                            SLICE_ARG(it->text));
    }
    int r = check_numbers(rq, role);
    return r < 0 ? r : check_type(rq, role);
}

static int write_role(struct request *rq)
{
    struct slice name = req_str(rq, "role_name");
    const struct json *before;
    struct json *role = json_obj(rq->arena);
    int r = token_role(rq, name, &before);

    if (r < 0 && r != -ENOENT)
        return r;
    if (r == -ENOENT)
        before = NULL;
    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        take_member(rq, before, role, i);
    json_set_cstr(role, "name", json_str(rq->arena, name));
    r = check_role(rq, role);
    return r < 0 ? r : view_put_json(&rq->root, role_key(rq, name), role);
}

static const struct field fields[] = {
    {"role_name", F_STR, NULL, "Name of the role."},
    {"allowed_policies", F_NAMES, NULL, "Policies tokens of this role may have."},
    {"allowed_policies_glob", F_NAMES, NULL, "The same, with patterns."},
    {"disallowed_policies", F_NAMES, NULL, "Policies tokens of this role may not have."},
    {"disallowed_policies_glob", F_NAMES, NULL, "The same, with patterns."},
    {"allowed_entity_aliases", F_NAMES, NULL, "Entity aliases that may be asked for."},
    {"orphan", F_BOOL, NULL, "Tokens have no parent."},
    {"renewable", F_BOOL, "true", "Tokens can be renewed."},
    {"path_suffix", F_STR, NULL, "Added to the token's path, for revocation by prefix."},
    {"token_period", F_SECONDS, NULL, "Tokens are periodic."},
    {"period", F_SECONDS, NULL, "Use 'token_period' instead.", .newer = "token_period"},
    {"token_explicit_max_ttl", F_SECONDS, NULL, "Bound of a token's life."},
    {"explicit_max_ttl", F_SECONDS, NULL, "Use 'token_explicit_max_ttl' instead.",
     .newer = "token_explicit_max_ttl"},
    {"token_bound_cidrs", F_LIST, NULL, "Networks a token may be used from."},
    {"bound_cidrs", F_LIST, NULL, "Use 'token_bound_cidrs' instead.", .newer = "token_bound_cidrs"},
    {"token_type", F_STR, "default-service", "default-service, default-batch, service, batch."},
    {"token_num_uses", F_INT, NULL, "How often a token may be used; 0: without limit."},
    {"token_no_default_policy", F_BOOL, NULL, "Tokens do not get the default policy."},
    {NULL, F_END},
};

const struct route token_role_routes[] = {
    {"roles/?", .list = list, .help = "List token roles."},
    {"roles/@role_name", .read = read_role, .write = write_role, .del = del, .exists = exists,
     .fields = fields, .help = "Define a token role."},
    {NULL},
};
