/*
 * authorize: the authorization endpoint (OpenID Connect Core 1.0, section 3.1.2), as an API.
 *
 * The caller is the page that the browser was sent to, with the user's token. It gets JSON and does
 * the redirect itself. The client and its redirect URI are checked first, so that every later error
 * may be sent there.
 */
#include "vault/core/token_data.h"
#include "vault/identity/oidc/claims.h"
#include "vault/identity/oidc/grant.h"
#include "vault/identity/oidc/oauth.h"
#include "vault/identity/oidc/respond.h"

struct authorization {
    struct oauth_request request;
    const struct json *client, *provider;
    struct slice entity_id;
    int64_t auth_time_s;
};

static struct json *body_with_state(struct request *rq)
{
    struct json *body = json_obj(rq->arena);

    json_set_cstr(body, "state", json_str(rq->arena, req_str(rq, "state")));
    return body;
}

static int refuse(struct request *rq, const char *code, const char *description)
{
    return oidc_refuse(rq, 400, body_with_state(rq), code, description);
}

static int require(struct request *rq, struct oauth_error error)
{
    return error.code ? refuse(rq, error.code, error.description) : 0;
}

static int find_client(struct request *rq, struct authorization *z)
{
    if (!req_str(rq, "client_id").n)
        return refuse(rq, "invalid_client_id", "client_id parameter is required");
    const int r = oidc_client_by_id(rq, req_str(rq, "client_id"), &z->client);
    if (r < 0)
        return r == -ENOENT ? refuse(rq, "invalid_client_id", "client with client_id not found")
                            : r;
    return require(rq, oauth_check_redirect(req_str(rq, "redirect_uri"),
                                            json_get(z->client, "redirect_uris")));
}

static int find_provider(struct request *rq, struct authorization *z)
{
    const int r = oidc_get(rq, OIDC_PROVIDER, req_str(rq, "name"), &z->provider);

    if (r < 0)
        return r == -ENOENT ? refuse(rq, "invalid_request", "provider not found") : r;
    if (!oidc_allows_client(z->provider, req_str(rq, "client_id")))
        return refuse(rq, "unauthorized_client", "client is not authorized to use the provider");
    return 0;
}

static int admit_caller(struct request *rq, struct authorization *z)
{
    struct policy_subject subject;
    const int r =
        oidc_caller(rq, &z->entity_id) ?: oidc_admit(rq, z->entity_id, z->client, &subject);

    if (r < 0)
        return r;
    if (r == OIDC_ENTITY_GONE)
        return refuse(rq, "access_denied", "identity entity must be associated with the request");
    if (r != OIDC_ADMITTED)
        return refuse(rq, "access_denied", "identity entity not authorized by client assignment");
    z->auth_time_s = (int64_t)(rq->token->created_ns / NS_PER_S);
    return 0;
}

/* Scopes that the provider does not support are ignored, as section 3.1.2.1 asks. */
static struct json *granted_scopes(struct request *rq, const struct authorization *z)
{
    struct json *scopes = json_arr(rq->arena);

    json_each (name, json_get(z->provider, "scopes_supported"))
        if (oauth_scope_has(z->request.scope, name->text))
            json_add(scopes, json_str(rq->arena, name->text));
    return scopes;
}

static int issue_code(struct request *rq, const struct authorization *z)
{
    struct arena *a = rq->arena;
    struct json *grant = json_obj(a), *body = body_with_state(rq);
    struct slice code;

    json_set_cstr(grant, "provider", json_str(a, req_str(rq, "name")));
    json_set_cstr(grant, "client_id", json_str(a, req_str(rq, "client_id")));
    json_set_cstr(grant, "entity_id", json_str(a, z->entity_id));
    json_set_cstr(grant, "scopes", granted_scopes(rq, z));
    json_set_cstr(grant, "redirect_uri", json_str(a, req_str(rq, "redirect_uri")));
    if (z->request.nonce.n)
        json_set_cstr(grant, "nonce", json_str(a, z->request.nonce));
    if (z->request.has_code_challenge) {
        json_set_cstr(grant, "code_challenge", json_str(a, z->request.code_challenge));
        json_set_cstr(grant, "code_challenge_method",
                      json_str(a, z->request.code_challenge_method));
    }
    if (z->request.has_max_age)
        json_set_cstr(grant, "auth_time", json_i64(a, z->auth_time_s));
    const int r = oidc_code_new(rq, grant, &code);
    if (r < 0)
        return r;
    json_set_cstr(body, "code", json_str(a, code));
    return oidc_respond(rq, 200, body);
}

static int authorize(struct request *rq)
{
    struct authorization z = {.request = {
                                  .scope = req_str(rq, "scope"),
                                  .response_type = req_str(rq, "response_type"),
                                  .nonce = req_str(rq, "nonce"),
                                  .code_challenge = req_str(rq, "code_challenge"),
                                  .code_challenge_method = req_str(rq, "code_challenge_method"),
                                  .has_code_challenge = req_given(rq, "code_challenge"),
                                  .has_max_age = req_given(rq, "max_age"),
                                  .has_request = json_get(rq->data, "request") != NULL,
                                  .has_request_uri = json_get(rq->data, "request_uri") != NULL,
                                  .max_age_s = req_int(rq, "max_age"),
                              }};
    int r = find_client(rq, &z);

    r = r ?: find_provider(rq, &z);
    r = r ?: require(rq, oauth_check_request(&z.request));
    r = r ?: admit_caller(rq, &z);
    r = r ?: require(rq, oauth_check_challenge(&z.request, oidc_client_is_public(z.client)));
    r = r ?: require(rq, oauth_check_max_age(&z.request, oidc_now_s(rq) - z.auth_time_s));
    r = r ?: issue_code(rq, &z);
    return r == OIDC_REFUSED ? 0 : r;
}

/* With prompt=none, a user who is not signed in goes back to the client (section 3.1.2.6). The page
 * has no token then, and must still learn whether the redirect URI is the client's. */
static int refuse_signed_out(struct request *rq)
{
    struct authorization z = {0};
    int r = find_client(rq, &z) ?: find_provider(rq, &z);

    r = r ?: refuse(rq, "login_required", "the user is not signed in");
    return r == OIDC_REFUSED ? 0 : r;
}

static const struct field fields[] = {
    {"client_id", F_STR, NULL, "The id of the client"},
    {"redirect_uri", F_STR, NULL, "Where the browser goes next; one of the client's redirect_uris"},
    {"response_type", F_STR, NULL, "It must be code"},
    {"scope", F_STR, NULL, "The scopes, divided by spaces; openid must be among them"},
    {"state", F_STR, NULL, "A value that the response repeats"},
    {"nonce", F_STR, NULL, "A value that the ID token repeats"},
    {"max_age", F_INT, NULL, "How many seconds old the caller's token may be"},
    {"code_challenge", F_STR, NULL, "The challenge of PKCE"},
    {"code_challenge_method", F_STR, "plain", "S256 or plain"},
    {NULL},
};

const struct route oidc_authorize_routes[] = {
    {"oidc/provider/:name/authorize", .read = authorize, .write = authorize, .fields = fields,
     .help = "Gives a client an authorization code for the caller's entity"},
    {"oidc/provider/:name/authorize/signed-out", .read = refuse_signed_out, .fields = fields,
     .anon = true, .help = "The error that a client gets for prompt=none if nobody is signed in"},
    {NULL},
};
