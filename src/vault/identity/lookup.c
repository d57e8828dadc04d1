/* lookup: identity/lookup: an entity or a group by anything that names it. */
#include "vault/identity/mfa_internal.h"
#include "vault/identity/oidc/oidc.h"

/* What was asked by; exactly one of id, name, alias_id, or both halves of an alias. */
static int check_query(struct request *rq)
{
    static const char *const single[] = {"id", "name", "alias_id"};
    size_t given = 0;

    for (size_t i = 0; i < ARRAY_LEN(single); i++)
        given += req_str(rq, single[i]).n != 0;
    bool alias_name = req_str(rq, "alias_name").n;
    bool accessor = req_str(rq, "alias_mount_accessor").n;
    if (!given && !alias_name && !accessor)
        return req_fail(rq, 400, "query parameter not supplied");
    if (given + (alias_name || accessor) > 1)
        return req_fail(rq, 400,
                        "query parameter conflict; please supply distinct set of query "
                        "parameters");
    if (alias_name != accessor)
        return req_fail(rq, 400, "both 'alias_name' and 'alias_mount_accessor' needs to be set");
    return 0;
}

static int find(struct request *rq, enum owner kind, struct json **ret)
{
    if (req_str(rq, "id").n)
        return record_load(rq, kind, req_str(rq, "id"), ret);
    if (req_str(rq, "name").n)
        return record_by_name(rq, kind, req_str(rq, "name"), ret);
    if (req_str(rq, "alias_id").n)
        return record_by_alias_id(rq, kind, req_str(rq, "alias_id"), ret);
    return record_by_alias(rq, kind, req_str(rq, "alias_mount_accessor"), req_str(rq, "alias_name"),
                           ret);
}

static int lookup(struct request *rq, enum owner kind)
{
    struct json *record;
    int r = check_query(rq);

    if (r == 0)
        r = find(rq, kind, &record);
    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    return kind == ENTITY ? entity_answer(rq, record) : group_answer(rq, record);
}

static int lookup_entity(struct request *rq)
{
    return lookup(rq, ENTITY);
}

static int lookup_group(struct request *rq)
{
    return lookup(rq, GROUP);
}

static const struct field fields[] = {
    {"id", F_STR, NULL, "ID of the entity or group."},
    {"name", F_STR, NULL, "Name of the entity or group."},
    {"alias_id", F_STR, NULL, "ID of the alias."},
    {"alias_name", F_STR, NULL, "Name of the alias, together with alias_mount_accessor."},
    {"alias_mount_accessor", F_STR, NULL, "Accessor of the alias's mount, with alias_name."},
    {0},
};

const struct route lookup_routes[] = {
    {"lookup/entity", .write = lookup_entity, .fields = fields,
     .help = "Query entities based on various properties."},
    {"lookup/group", .write = lookup_group, .fields = fields,
     .help = "Query groups based on various properties."},
    {0},
};

/*
 * The engine.
 */

static const struct route *const tables[] = {
    alias_routes,          group_routes,       group_alias_routes,     lookup_routes,
    merge_routes,          mfa_method_routes,  mfa_enforcement_routes, oidc_key_routes,
    oidc_role_routes,      oidc_issuer_routes, oidc_client_routes,     oidc_provider_routes,
    oidc_authorize_routes, oidc_token_routes,  oidc_userinfo_routes,   NULL};

static int tick(struct request *rq)
{
    return mfa_tick(rq) ?: oidc_codes_tick(rq) ?: oidc_keys_tick(rq);
}

const struct engine identity_engine = {
    .type = "identity",
    .description = "identity store",
    .routes = entity_routes,
    .more = tables,
    .tick = tick,
};
