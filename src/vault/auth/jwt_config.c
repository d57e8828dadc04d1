/* jwt_config: whose tokens are taken. */
#include "vault/auth/jwt.h"
#include "vault/auth/jwt_directory.h"
#include "vault/auth/params.h"
#include "vault/core/ident.h"

#define STATE_KEY_CHARS 43 /* of base62: 256 bits */

static const char *const client_names[] = {"oidc_discovery_url", "oidc_client_id"};

static const struct field config_fields[] = {
    {"oidc_discovery_url", F_STR, NULL, "The issuer's address, without .well-known"},
    {"oidc_discovery_ca_pem", F_STR, NULL, "Whom to trust when asking it; empty: the system's"},
    {"oidc_client_id", F_STR, NULL, "vault's id at the provider, for logins in a browser"},
    {"oidc_client_secret", F_STR, NULL, "Its secret, which is never shown"},
    {"oidc_response_mode", F_STR, NULL, "query, the default, or form_post"},
    {"oidc_response_types", F_LIST, NULL, "code, the default, or id_token with form_post"},
    {"jwks_url", F_STR, NULL, "Where the key set lies"},
    {"jwks_ca_pem", F_STR, NULL, "Whom to trust when asking for it; empty: the system's"},
    {"jwks_pairs", F_ANY, NULL,
     "Several key sets: a list of objects with jwks_url and jwks_ca_pem"},
    {"jwt_validation_pubkeys", F_LIST, NULL, "Keys or certificates in PEM"},
    {"bound_issuer", F_STR, NULL, "What iss must be; empty: anything"},
    {"jwt_supported_algs", F_LIST, NULL, "Algorithms taken; empty: as the keys are"},
    {"default_role", F_LOWER, NULL, "The role of logins that name none"},
    {"provider_config", F_MAP, NULL, "Fetches groups, with provider=azure or provider=gsuite"},
    {"namespace_in_state", F_BOOL, "true", "Kept and shown"},
    {NULL, F_END, NULL, NULL}};

int jwt_config(struct request *rq, const struct json **ret)
{
    int r = memo_get_json(&rq->view, slice_str("config"), ret);

    return r == -ENOENT ? req_fail(rq, 400, "could not load configuration") : r;
}

static int take_pairs(struct request *rq, struct json *pairs)
{
    const struct json *sent = req_json(rq, "jwks_pairs");

    if (!sent || sent->kind == JSON_NULL || (sent->kind == JSON_STR && !sent->text.n))
        return 0;
    if (sent->kind != JSON_ARR || sent->n > JWT_PAIRS_MAX)
        return req_fail(rq, 400, "jwks_pairs: expected a list of at most %d objects",
                        JWT_PAIRS_MAX);
    json_each (pair, sent) {
        const struct json *ca = json_get(pair, "jwks_ca_pem");
        if (!json_get_str(pair, "jwks_url").n ||
            (ca && ca->kind != JSON_STR && ca->kind != JSON_NULL))
            return req_fail(rq, 400,
                            "jwks_pairs: each needs a jwks_url, and may have a jwks_ca_pem");
        json_add(pairs, json_clone(rq->arena, pair));
    }
    return 0;
}

static int check_sources(struct request *rq, const struct json *pairs)
{
    size_t n;
    struct err e = {0};
    struct slice *pems = req_list(rq, "jwt_validation_pubkeys", &n);
    int given = (n > 0) + (pairs->n > 0) + (req_str(rq, "jwks_url").n > 0) +
                (req_str(rq, "oidc_discovery_url").n > 0);

    if (given != 1)
        return req_fail(rq, 400,
                        "exactly one of 'jwt_validation_pubkeys', 'jwks_url', 'jwks_pairs' or "
                        "'oidc_discovery_url' must be set");
    for (size_t i = 0; i < n; i++)
        if (jwt_pem_check(pems[i], &e) < 0)
            return req_fail(rq, 400, "error parsing public key: %s", e.msg);
    if (n > JWT_KEYS_MAX)
        return req_fail(rq, 400, "jwt_validation_pubkeys: at most %d keys", JWT_KEYS_MAX);
    return 0;
}

static int check_words(struct request *rq)
{
    size_t n;
    struct slice *algs = req_list(rq, "jwt_supported_algs", &n);

    for (size_t i = 0; i < n; i++)
        if (!jws_alg_find_public(algs[i]))
            return req_fail(rq, 400, "Invalid supported algorithm: %.*s", (int)algs[i].n,
                            (const char *)algs[i].p);
    return 0;
}

bool jwt_is_implicit(const struct json *config)
{
    json_each (type, json_get(config, "oidc_response_types"))
        if (slice_eq_str(type->text, "id_token"))
            return true;
    return false;
}

bool jwt_is_form_post(const struct json *config)
{
    return slice_eq_str(json_get_str(config, "oidc_response_mode"), "form_post");
}

/* Earlier releases accepted anything without a client secret, so that stays unless it fetches. */
static int check_provider(struct request *rq, const struct json *settings)
{
    struct err e = {0};

    if (jwt_directory_check(rq->arena, settings, &e) == 0)
        return 0;
    if (req_str(rq, "oidc_client_secret").n || jwt_directory_is_asked_for(settings))
        return req_fail(rq, 400, "invalid provider_config: %s", e.msg);
    req_warn(rq, "invalid provider_config: %s", e.msg);
    return 0;
}

/* Without a secret there is no login in a browser, and earlier releases accepted anything here. */
static int check_browser(struct request *rq, const struct json *config)
{
    const struct slice mode = json_get_str(config, "oidc_response_mode");

    if (!req_str(rq, "oidc_client_secret").n)
        return 0;
    if (!json_get_str(config, "oidc_client_id").n || !json_get_str(config, "oidc_discovery_url").n)
        return req_fail(rq, 400, "oidc_client_secret needs oidc_client_id and oidc_discovery_url");
    if (mode.n && !slice_eq_str(mode, "query") && !jwt_is_form_post(config))
        return req_fail(rq, 400, "invalid response_mode: expected query or form_post");
    json_each (type, json_get(config, "oidc_response_types"))
        if (!slice_eq_str(type->text, "code") && !slice_eq_str(type->text, "id_token"))
            return req_fail(rq, 400, "invalid response_type: expected code or id_token");
    if (jwt_is_implicit(config) && !jwt_is_form_post(config))
        return req_fail(rq, 400, "'id_token' response type requires 'form_post' response mode");
    return 0;
}

int jwt_client(struct request *rq, const struct json *config, const struct json **ret)
{
    const int r = memo_get_json(&rq->view, slice_str("client"), ret);

    /* An older release may have replaced the configuration, and left this. */
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(client_names); i++)
        if (!slice_eq(json_get_str(*ret, client_names[i]), json_get_str(config, client_names[i])))
            return -ENOENT;
    return r;
}

/* The secret is stored apart, because older releases show all of the configuration. Logins that
 * have begun go on, unless the provider or the client is another. */
static int store_client(struct request *rq, const struct json *config)
{
    struct arena *a = rq->arena;
    /* A secret that was typed or read from a file ends in a newline. */
    const struct slice secret = slice_trim(req_str(rq, "oidc_client_secret"), "\r\n");
    const struct json *old = NULL;
    struct json *client = json_obj(a);
    const int r = jwt_client(rq, config, &old);

    if (r < 0 && r != -ENOENT)
        return r;
    if (r == 0 && !secret.n)
        return req_fail(rq, 400,
                        "both 'oidc_client_id' and 'oidc_client_secret' must be set for OIDC: a "
                        "write replaces the whole configuration");
    if (!secret.n)
        return view_delete(&rq->view, slice_str("client"));
    for (size_t i = 0; i < ARRAY_LEN(client_names); i++)
        json_set_cstr(client, client_names[i], json_str(a, json_get_str(config, client_names[i])));
    json_set_cstr(client, "secret", json_str(a, secret));
    json_set_cstr(
        client, "state_key",
        json_str(a, r == 0 ? json_get_str(old, "state_key") : ident_base62(a, STATE_KEY_CHARS)));
    return view_put_json(&rq->view, slice_str("client"), client);
}

/* An address that answers no keys is better known now than at the first login. */
static int try_source(struct request *rq, const struct json *config)
{
    struct err e = {0};
    struct json *set;

    if (json_get(config, "jwt_validation_pubkeys")->n)
        return 0;
    int r = jwt_fetch_keys(rq, config, NULL, &set, &e);
    if (r == -ENOMEM)
        return r;
    if (r < 0)
        return req_fail(rq, 400, "error checking %s: %s",
                        json_get_str(config, "oidc_discovery_url").n ? "oidc discovery URL"
                                                                     : "jwks URL",
                        e.msg);
    return 0;
}

static int store_config(struct request *rq, bool verify)
{
    struct json *config = json_obj(rq->arena), *pairs = json_arr(rq->arena);
    int r = pairs ? take_pairs(rq, pairs) : -ENOMEM;

    if (r == 0)
        r = check_sources(rq, pairs);
    if (r == 0)
        r = check_words(rq);
    if (r < 0)
        return r;
    for (const struct field *f = config_fields; f->type != F_END; f++)
        json_set_cstr(config, f->name, field_to_json(rq, f->name, f->type));
    json_set_cstr(config, "jwks_pairs", pairs);
    json_remove(config, SLICE_LIT("oidc_client_secret"));
    json_each (pem, json_get(config, "jwt_validation_pubkeys"))
        pem->text = slice_trim(pem->text, " \t\r\n");
    r = check_browser(rq, config) ?: check_provider(rq, json_get(config, "provider_config"));
    if (r == 0 && verify)
        r = try_source(rq, config);
    if (r == 0)
        r = store_client(rq, config);
    if (r == 0)
        r = view_delete(&rq->view, slice_str("jwks")); /* of another issuer, perhaps */
    return r == 0 ? view_put_json(&rq->view, slice_str("config"), config) : r;
}

static int write_config(struct request *rq)
{
    return store_config(rq, true);
}

static int import_config(struct request *rq)
{
    return store_config(rq, false);
}

static int read_config(struct request *rq)
{
    const struct json *config;
    int r = memo_get_json(&rq->view, slice_str("config"), &config);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    out_strs(rq, "jwks_pairs", NULL, 0); /* Older releases stored none. */
    out_strs(rq, "unsupported_critical_cert_extensions", NULL, 0);
    json_each (m, config)
        json_set(out(rq), m->key, json_clone(rq->arena, m));
    json_remove(json_get(out(rq), "provider_config"), SLICE_LIT(JWT_DIRECTORY_SECRET));
    return 0;
}

const struct route jwt_config_routes[] = {{"config", .read = read_config, .write = write_config,
                                           .fields = config_fields, .help = "Whose tokens count"},
                                          {NULL}};

const struct route jwt_import_routes[] = {
    {"config", .write = import_config, .fields = config_fields},
    {NULL},
};
