/* jwt: the login, and the engines' rows. */
#include "vault/auth/jwt.h"

#include "base/clock.h"
#include "vault/auth/jwt_directory.h"
#include "vault/auth/params.h"

static bool supported(const struct json *config, struct slice alg)
{
    const struct json *algs = json_get(config, "jwt_supported_algs");

    if (!algs || !algs->n)
        return jws_alg_find_public(alg) != NULL;
    json_each (s, algs)
        if (slice_eq(s->text, alg))
            return jws_alg_find_public(alg) != NULL;
    return false;
}

static int check_issuer(struct request *rq, const struct json *config, const struct json *claims)
{
    struct slice bound = json_get_str(config, "bound_issuer");

    if (!bound.n)
        bound = json_get_str(config, "oidc_discovery_url");
    if (bound.n && !slice_eq(json_get_str(claims, "iss"), bound))
        return req_fail(rq, 400, "error validating token: invalid issuer (iss) claim");
    return 0;
}

static int check_times(struct request *rq, const struct json *role, const struct json *claims)
{
    struct jwt_leeway l = {.expiration = json_get_i64(role, "expiration_leeway", 0),
                           .not_before = json_get_i64(role, "not_before_leeway", 0),
                           .skew = json_get_i64(role, "clock_skew_leeway", 0)};
    struct err e = {0};

    if (jwt_check_times(claims, (int64_t)(rq->now_ns / NS_PER_S), &l, &e) < 0)
        return req_fail(rq, 400, "error validating token: %s", e.msg);
    return 0;
}

int jwt_check_token(struct request *rq, const struct json *config, const struct json *role,
                    struct slice text, struct jwt *t)
{
    struct err e = {0};

    if (jwt_parse(rq->arena, text, t, &e) < 0)
        return req_fail(rq, 400, "error validating token: malformed token: %s", e.msg);
    if (!supported(config, t->alg))
        return req_fail(rq, 400, "error validating token: token signed with unsupported algorithm");
    int r = jwt_check_signature(rq, config, t);
    return r == 0 ? check_times(rq, role, t->claims) : r;
}

int jwt_find_role(struct request *rq, const struct json *config, struct slice *name,
                  const struct json **ret)
{
    *name = req_str(rq, "role");
    if (!name->n)
        *name = arena_lower(rq->arena, json_get_str(config, "default_role"));
    if (!name->n)
        return req_fail(rq, 400, "missing role");
    int r = jwt_role(rq, *name, ret);
    if (r == -ENOENT)
        return req_fail(rq, 400, "role \"%.*s\" could not be found", (int)name->n,
                        (const char *)name->p);
    return r;
}

int jwt_grant(struct request *rq, struct slice name, const struct json *role,
              const struct json *claims, bool audience_checked)
{
    int r = jwt_check_bound(rq, role, claims, audience_checked);
    struct auth *a = arena_alloc(rq->arena, sizeof *a);

    if (r < 0 || !a)
        return r < 0 ? r : -ENOMEM;
    *a = (struct auth){.judged_by = jwt_role_key(rq, name)};
    auth_params_apply(rq, role, a);
    r = jwt_fill_identity(rq, role, claims, a);
    if (r < 0)
        return r;
    json_set_cstr(a->metadata, "role", json_str(rq->arena, name));
    a->alias_metadata = json_clone(rq->arena, a->metadata);
    a->internal = json_obj(rq->arena);
    json_set_cstr(a->internal, "role", json_str(rq->arena, name));
    rq->resp.auth = a;
    return 0;
}

static int login(struct request *rq)
{
    const struct json *config, *role;
    struct slice name;
    struct jwt t;
    int r = jwt_config(rq, &config);

    if (r == 0)
        r = jwt_find_role(rq, config, &name, &role);
    if (r < 0)
        return r;
    if (!slice_eq_str(json_get_str(role, "role_type"), "jwt"))
        return req_fail(rq, 400, "role with oidc role_type is not allowed");
    if (!req_str(rq, "jwt").n)
        return req_fail(rq, 400, "missing token");
    r = auth_check_peer(rq, role);
    if (r == 0)
        r = jwt_check_token(rq, config, role, slice_trim(req_str(rq, "jwt"), " \t\r\n"), &t);
    if (r == 0)
        r = check_issuer(rq, config, t.claims);
    if (r != 0)
        return r;
    struct json *claims = json_clone(rq->arena, t.claims);
    r = jwt_directory_fetch(rq, config, role,
                            slice_trim(req_str(rq, "distributed_claim_access_token"), " \t\r\n"),
                            claims);
    return r ?: jwt_grant(rq, name, role, claims, false);
}

static int login_role(struct request *rq, struct slice *ret)
{
    const struct json *config;
    struct slice role = json_get_str(rq->data, "role");
    int r = role.n ? 0 : jwt_config(rq, &config);

    if (r == 0)
        *ret = arena_lower(rq->arena, role.n ? role : json_get_str(config, "default_role"));
    return r == REQ_FAILED ? -ENOENT : r;
}

static int renew(struct request *rq, struct auth *a)
{
    const struct json *role;
    int r = jwt_role(rq, json_get_str(a->internal, "role"), &role);

    if (r == -ENOENT)
        return req_fail(rq, 400, "could not validate role during renew: role does not exist");
    if (r == 0)
        auth_params_times(role, a);
    return r;
}

static const struct field login_fields[] = {
    {"role", F_LOWER, NULL, "The role"},
    {"jwt", F_STR, NULL, "The signed token"},
    {"distributed_claim_access_token", F_STR, NULL, "Reads its groups from Microsoft Graph"},
    {NULL, F_END, NULL, NULL}};

static const struct route login_routes[] = {{"login", .write = login, .fields = login_fields,
                                             .anon = true,
                                             .help = "A token for a signed token of the issuer"},
                                            {NULL}};
static const struct route *const tables[] = {jwt_config_routes, jwt_role_routes, oidc_routes, NULL};

const struct engine jwt_engine = {.type = "jwt",
                                  .auth = true,
                                  .description = "Signed tokens of somebody else",
                                  .routes = login_routes,
                                  .more = tables,
                                  .renew_auth = renew,
                                  .login_role = login_role,
                                  .tick = oidc_remove_ended};
const struct engine oidc_engine = {.type = "oidc",
                                   .auth = true,
                                   .description = "Signed tokens of somebody else",
                                   .routes = login_routes,
                                   .more = tables,
                                   .renew_auth = renew,
                                   .login_role = login_role,
                                   .tick = oidc_remove_ended};
