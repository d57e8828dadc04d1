/* provider: OpenID Connect providers with their scopes, discovery documents and public keys. */
#include "vault/core/place.h"
#include "vault/identity/internal.h"
#include "vault/identity/oidc/claims.h"
#include "vault/identity/oidc/issuer.h"
#include "vault/identity/oidc/respond.h"

static int write_scope(struct request *rq)
{
    struct json *scope = NULL;

    if (slice_eq_str(req_str(rq, "name"), "openid"))
        return req_fail(rq, 400, "the \"openid\" scope name is reserved");
    return oidc_edit(rq, &scope, NULL) ?: oidc_take_template(rq, scope) ?: oidc_save(rq, scope);
}

static int delete_scope(struct request *rq)
{
    return oidc_check_unused(rq, OIDC_PROVIDER, "scopes_supported") ?: oidc_delete(rq);
}

/* Scopes that share a claim are only a warning, because no client need ask for both. */
static int check_scopes(struct request *rq, const struct json *provider)
{
    struct json *claims = json_obj(rq->arena);

    json_each (name, json_get(provider, "scopes_supported")) {
        const struct json *scope = NULL;
        struct err e = {0};
        const int r = oidc_get(rq, OIDC_SCOPE, name->text, &scope)
                          ?: oidc_claims_add(rq, claims, scope, &(struct policy_subject){0}, &e);
        if (r == -ENOENT)
            return req_fail(rq, 400, "scope \"%.*s\" does not exist", SLICE_ARG(name->text));
        if (oidc_claims_refused(r))
            req_warn(rq,
                     "A login that asks for the scope \"%.*s\" together with others can fail: %s",
                     SLICE_ARG(name->text), e.msg);
        else if (r < 0)
            return r;
    }
    return 0;
}

static int write_provider(struct request *rq)
{
    struct json *provider = NULL;

    int r = oidc_edit(rq, &provider, NULL);
    r = r ?: oidc_sort_member(rq, provider, "allowed_client_ids");
    r = r ?: oidc_sort_member(rq, provider, "scopes_supported");
    r = r ?: oidc_check_issuer(rq, provider);
    r = r ?: check_scopes(rq, provider);
    return r ?: oidc_save(rq, provider);
}

/* Gives a provider as responses show it, with the whole URL of its issuer. */
static int describe(struct request *rq, struct slice name, struct json **ret)
{
    const int r = oidc_copy(rq, OIDC_PROVIDER, name, ret);

    if (r == 0)
        json_set_cstr(*ret, "issuer", json_str(rq->arena, oidc_provider_issuer(rq, name, *ret)));
    return r;
}

static int read_provider(struct request *rq)
{
    const int r = describe(rq, req_str(rq, "name"), &rq->resp.data);

    return r == -ENOENT ? REQ_NOTHING : r;
}

static int list_providers(struct request *rq)
{
    const struct slice client_id = req_str(rq, "allowed_client_id");
    struct json *keys = json_arr(rq->arena), *info = json_obj(rq->arena);
    struct names all = {0};
    int r = oidc_names(rq, OIDC_PROVIDER, &all);

    for (size_t i = 0; r == 0 && i < all.n; i++) {
        struct json *provider = NULL;
        r = describe(rq, all.v[i], &provider);
        if (r < 0 || (client_id.n && !oidc_allows_client(provider, client_id)))
            continue;
        json_add(keys, json_str(rq->arena, all.v[i]));
        provider->key = all.v[i];
        json_add(info, provider);
    }
    r = r ?: out_keys(rq, keys);
    if (r == 0)
        json_set_cstr(out(rq), "key_info", info);
    return r;
}

/* OpenID Connect Discovery 1.0, section 3. */
static int read_discovery(struct request *rq)
{
    static const struct {
        const char *name, *json;
    } fixed[] = {
        {"request_parameter_supported", "false"},
        {"request_uri_parameter_supported", "false"},
        {"claims_supported", "[]"},
        {"grant_types_supported", "[\"authorization_code\"]"},
        {"token_endpoint_auth_methods_supported",
         "[\"none\",\"client_secret_basic\",\"client_secret_post\"]"},
        {"code_challenge_methods_supported", "[\"plain\",\"S256\"]"},
    };
    const struct slice name = req_str(rq, "name");
    const struct json *provider = NULL;
    struct arena *a = rq->arena;
    const int r = oidc_get(rq, OIDC_PROVIDER, name, &provider);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    const struct slice issuer = oidc_provider_issuer(rq, name, provider);
    struct json *document = oidc_discovery_new(rq, issuer, "code");
    struct json *scopes = json_clone(a, json_get(provider, "scopes_supported"));
    json_add(scopes, json_cstr(a, "openid"));
    json_set_cstr(document, "scopes_supported", scopes);
    json_set_cstr(document, "authorization_endpoint",
                  json_fmt(a, "%.*s/ui/vault/" OIDC_DIR "provider/%.*s/authorize",
                           SLICE_ARG(oidc_issuer_base(rq, provider)), SLICE_ARG(name)));
    json_set_cstr(document, "token_endpoint", json_fmt(a, "%.*s/token", SLICE_ARG(issuer)));
    json_set_cstr(document, "userinfo_endpoint", json_fmt(a, "%.*s/userinfo", SLICE_ARG(issuer)));
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        json_set_cstr(document, fixed[i].name, json_raw(a, slice_str(fixed[i].json)));
    return oidc_respond_cached(rq, document, OIDC_DISCOVERY_MAX_AGE_S);
}

/* Gives the public keys of the clients with these ids. An id that no client has is passed over. */
static int publish_keys_of(struct request *rq, const struct json *client_ids, struct key_set *ret)
{
    struct json *done = json_arr(rq->arena);

    *ret = (struct key_set){.keys = json_arr(rq->arena)};
    if (client_ids && client_ids->n > OIDC_QUICK_RECORDS_MAX && place_long(rq) < 0)
        return REQ_ELSEWHERE;
    json_each (id, client_ids) {
        const struct json *client = NULL, *key = NULL;
        int r = oidc_client_by_id(rq, id->text, &client);
        if (r == -ENOENT || (r == 0 && list_has(done, json_get_str(client, "key"))))
            continue;
        r = r ?: oidc_get(rq, OIDC_KEY, json_get_str(client, "key"), &key);
        if (r < 0)
            return r;
        json_add(done, json_str(rq->arena, json_get_str(client, "key")));
        key_ring_publish(rq, key, ret);
    }
    return 0;
}

static int read_keys(struct request *rq)
{
    const struct json *provider = NULL;
    struct key_set set;
    int r = oidc_get(rq, OIDC_PROVIDER, req_str(rq, "name"), &provider);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    const struct json *allowed = json_get(provider, "allowed_client_ids");
    r = list_has(allowed, SLICE_LIT("*")) ? key_ring_publish_all(rq, KEY_FOR_CLIENTS, &set)
                                          : publish_keys_of(rq, allowed, &set);
    return r ?: oidc_respond_keys(rq, &set, 0);
}

static const struct field scope_fields[] = {
    {"template", F_STR, NULL, "The claims, as a JSON template or its base64"},
    {"description", F_STR, NULL, "What the scope is for"},
    {NULL},
};
static const struct field provider_fields[] = {
    {"issuer", F_STR, NULL,
     "The scheme, host and port that the claim iss begins with; by default api_addr"},
    {"allowed_client_ids", F_LIST, NULL, "The ids of the clients that may use the provider, or *"},
    {"scopes_supported", F_LIST, NULL, "The scopes that clients may ask for"},
    {NULL},
};
static const struct field list_fields[] = {
    {"allowed_client_id", F_STR, NULL, "Lists only the providers that this client may use"},
    {NULL},
};

const struct route oidc_provider_routes[] = {
    {"oidc/scope/?", .list = oidc_list, .help = "The scopes"},
    {"oidc/scope/:name", .read = oidc_read, .write = write_scope, .del = delete_scope,
     .exists = oidc_exists, .fields = scope_fields,
     .help = "Claims that a client can ask for by one name"},
    {"oidc/provider/?", .list = list_providers, .fields = list_fields,
     .help = "The OIDC providers"},
    {"oidc/provider/:name", .read = read_provider, .write = write_provider, .del = oidc_delete,
     .exists = oidc_exists, .fields = provider_fields, .help = "An OIDC provider"},
    {"oidc/provider/:name/.well-known/openid-configuration", .read = read_discovery, .anon = true,
     .help = "The provider's discovery document"},
    {"oidc/provider/:name/.well-known/keys", .read = read_keys, .anon = true,
     .help = "The public keys that verify the provider's ID tokens"},
    {NULL},
};
