/* role: the roles of identity tokens, and the route that signs one. */
#include "jwt/jwt.h"
#include "vault/core/ident.h"
#include "vault/identity/oidc/claims.h"
#include "vault/identity/oidc/issuer.h"
#include "vault/identity/oidc/key_ring.h"

#define CLIENT_ID_CHARS 26

static int write_role(struct request *rq)
{
    const struct json *key = NULL;
    struct json *role = NULL;
    int r = oidc_edit(rq, &role, NULL);

    if (r < 0)
        return r;
    const struct slice key_name = json_get_str(role, "key");
    if (!key_name.n)
        return req_fail(rq, 400, "the key parameter is required");
    r = oidc_take_template(rq, role) ?: oidc_get(rq, OIDC_KEY, key_name, &key);
    if (r < 0)
        return r == -ENOENT ? req_fail(rq, 400, "cannot find key \"%.*s\"", SLICE_ARG(key_name))
                            : r;
    if (json_get_i64(role, "ttl", 0) > json_get_i64(key, "verification_ttl", 0))
        return req_fail(rq, 400,
                        "a role's token ttl cannot be longer than the verification_ttl of the key "
                        "it references");
    if (!json_get_str(role, "client_id").n)
        json_set_cstr(role, "client_id",
                      json_str(rq->arena, ident_base62(rq->arena, CLIENT_ID_CHARS)));
    return oidc_save(rq, role) ?: key_ring_use(rq, key_name, KEY_FOR_ROLES);
}

static int sign_token(struct request *rq, const struct json *role, const struct json *key,
                      const struct policy_subject *subject)
{
    const struct slice client_id = json_get_str(role, "client_id");
    const int64_t ttl_s = json_get_i64(role, "ttl", 0);
    struct slice issuer, token;
    struct err e = {0};
    int r = key_ring_place(rq, key) ?: oidc_issuer(rq, &issuer);

    if (r != 0)
        return r;
    struct json *claims = oidc_claims_new(rq, issuer, subject->entity_id, client_id, ttl_s);
    r = oidc_claims_add(rq, claims, role, subject, &e);
    if (r < 0)
        return oidc_claims_refused(r) ? req_fail(rq, 400, "%s", e.msg) : r;
    r = key_ring_sign(rq, key, claims, &token);
    if (r < 0)
        return r == ERR_LIMIT
                   ? req_fail(rq, 400, "the token would be longer than %zu bytes", JWT_TEXT_MAX)
                   : r;
    out_str(rq, "token", token);
    out_str(rq, "client_id", client_id);
    out_i64(rq, "ttl", ttl_s);
    return 0;
}

static int read_token(struct request *rq)
{
    const struct json *role = NULL, *key = NULL;
    struct policy_subject subject;
    struct slice entity_id;
    int r = oidc_get(rq, OIDC_ROLE, req_str(rq, "name"), &role);

    if (r < 0)
        return r == -ENOENT ? req_fail(rq, 400, "role \"%s\" not found", req_cstr(rq, "name")) : r;
    r = oidc_get(rq, OIDC_KEY, json_get_str(role, "key"), &key);
    if (r < 0)
        return r;
    if (!oidc_allows_client(key, json_get_str(role, "client_id")))
        return req_fail(rq, 400,
                        "the key \"%.*s\" does not list the client ID of the role \"%s\" as an "
                        "allowed client ID",
                        SLICE_ARG(json_get_str(role, "key")), req_cstr(rq, "name"));
    r = oidc_caller(rq, &entity_id) ?: oidc_admit(rq, entity_id, NULL, &subject);
    if (r != OIDC_ADMITTED)
        return r < 0 ? r : req_fail(rq, 400, "no entity associated with the request's token");
    return sign_token(rq, role, key, &subject);
}

static const struct field role_fields[] = {
    {"key", F_STR, NULL, "The key that signs"},
    {"template", F_STR, NULL, "Further claims, as a JSON template or its base64"},
    {"ttl", F_SECONDS, "24h", "How long a token is valid"},
    {"client_id", F_STR, NULL, "The audience of the tokens; by default a random one"},
    {NULL},
};

const struct route oidc_role_routes[] = {
    {"oidc/role/?", .list = oidc_list, .help = "The roles of identity tokens"},
    {"oidc/role/:name", .read = oidc_read, .write = write_role, .del = oidc_delete,
     .exists = oidc_exists, .fields = role_fields, .help = "A role of identity tokens"},
    {"oidc/token/:name", .read = read_token,
     .help = "Signs an identity token for the caller's entity"},
    {NULL},
};
