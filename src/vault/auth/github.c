/* github: the configuration, the login, and the engine's row. */
#include "vault/auth/github.h"

#include "net/ip.h"
#include "vault/auth/params.h"
#include "wire/http/http_url.h"

#define NOWN 3 /* the first rows are the method's own */

static const struct field config_fields[] = {
    {"organization", F_STR, NULL, "The organization users must be part of"},
    {"organization_id", F_INT, NULL, "Its number; asked for when it is not given"},
    {"base_url", F_STR, NULL, "The API of a GitHub Enterprise server"},
    AUTH_PARAM_FIELDS,
    {NULL, F_END, NULL, NULL}};

static bool is_on_this_machine(struct request *rq, struct slice text)
{
    const char *copy = arena_dup(rq->arena, text.p, text.n);
    struct http_url url;
    struct ip address;

    return copy && http_url_parse(copy, &url) == 0 &&
           (!strcmp(url.host, "localhost") ||
            (ip_parse(slice_str(url.host), &address) == 0 && ip_is_loopback(&address)));
}

static int check_base_url(struct request *rq, const struct json *config)
{
    struct slice url = json_get_str(config, "base_url");

    if (!url.n || slice_starts(url, slice_str("https://")))
        return 0;
    if (!slice_starts(url, slice_str("http://")))
        return req_fail(rq, 400, "error parsing given base_url: expected https://HOST/PATH");
    if (!is_on_this_machine(rq, url))
        req_warn(rq, "base_url is not https: tokens of users travel readable");
    return 0;
}

static int fetch_id(struct request *rq, struct json *config)
{
    int64_t id = 0;
    int r = github_org_id(rq, config, &id);

    json_set_cstr(config, "organization_id", json_i64(rq->arena, id));
    return r;
}

static int store_config(struct request *rq, bool ask_for_id)
{
    struct json *config;
    int r = view_get_json(&rq->view, slice_str("config"), &config);

    if (r == -ENOENT)
        config = json_obj(rq->arena);
    else if (r < 0)
        return r;
    /* The number belongs to the name: a new name asks for a new number. */
    if (req_given(rq, "organization") && !req_given(rq, "organization_id") &&
        !slice_eq(req_str(rq, "organization"), json_get_str(config, "organization")))
        json_remove(config, slice_str("organization_id"));
    fields_store(rq, config_fields, NOWN, config);
    r = auth_params_take(rq, config);
    if (r < 0)
        return r;
    if (!json_get_str(config, "organization").n)
        return req_fail(rq, 400, "organization is a required parameter");
    r = check_base_url(rq, config);
    if (r == 0 && ask_for_id && !json_get_i64(config, "organization_id", 0))
        r = fetch_id(rq, config);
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

const struct route github_import_routes[] = {
    {"config", .write = import_config, .fields = config_fields},
    {NULL},
};

static int read_config(struct request *rq)
{
    const struct json *config;
    int r = memo_get_json(&rq->view, slice_str("config"), &config);

    if (r < 0)
        return r == -ENOENT ? REQ_NOTHING : r;
    for (size_t i = 0; i < NOWN; i++)
        out_json(rq, config_fields[i].name, json_get(config, config_fields[i].name));
    auth_params_show(rq, config);
    return 0;
}

/*
 * Login.
 */

/* Vault before 1.10 stored no organization_id. As in later ones, the first login adds it. */
static int complete_config(struct request *rq, const struct json **config)
{
    if (json_get_i64(*config, "organization_id", 0))
        return 0;
    struct json *copy = json_clone(rq->arena, *config);
    int r = copy ? fetch_id(rq, copy) : -ENOMEM;

    *config = copy;
    return r == 0 ? view_put_json(&rq->view, slice_str("config"), copy) : r;
}

/* Who the token is, and the policies of the maps and of the configuration together. */
static int ask(struct request *rq, const char *token, const struct json **config,
               struct github_user *u, struct slice **policies, size_t *n)
{
    struct slice *mapped, *own;
    size_t nmapped, nown;
    int r = memo_get_json(&rq->view, slice_str("config"), config);

    if (r == -ENOENT)
        return req_fail(rq, 400, "configuration has not been set");
    if (r == 0)
        r = auth_check_peer(rq, *config);
    if (r == 0)
        r = complete_config(rq, config);
    if (r == 0)
        r = github_ask(rq, *config, token, u);
    if (r == 0)
        r = github_policies(rq, u, &mapped, &nmapped);
    if (r < 0)
        return r;
    own = auth_strings(rq->arena, json_get(*config, "token_policies"), &nown);
    *policies = arena_alloc(rq->arena, (nmapped + nown + 1) * sizeof **policies);
    if (!own || !*policies)
        return -ENOMEM;
    memcpy(*policies, own, nown * sizeof *own);
    memcpy(*policies + nown, mapped, nmapped * sizeof *mapped);
    *n = nown + nmapped;
    return 0;
}

static int login(struct request *rq)
{
    const struct json *config;
    struct github_user u;
    struct slice *policies;
    size_t n;

    if (!req_str(rq, "token").n)
        return req_fail(rq, 400, "missing token");
    int r = ask(rq, req_cstr(rq, "token"), &config, &u, &policies, &n);
    struct auth *a = arena_alloc(rq->arena, sizeof *a);
    if (r < 0 || !a)
        return r < 0 ? r : -ENOMEM;
    *a = (struct auth){.display_name = u.login,
                       .alias_name = u.login,
                       .group_aliases = u.teams,
                       .ngroup_aliases = u.nteams,
                       .metadata = json_obj(rq->arena),
                       .internal = json_obj(rq->arena)};
    auth_params_apply(rq, config, a);
    a->policies = policies;
    a->npolicies = n;
    json_set_cstr(a->metadata, "username", json_str(rq->arena, u.login));
    json_set_cstr(a->metadata, "org", json_str(rq->arena, u.org));
    /* Kept, encrypted as everything is, so that a renewal can ask again. */
    json_set_cstr(a->internal, "token", json_str(rq->arena, req_str(rq, "token")));
    rq->resp.auth = a;
    return 0;
}

static int renew(struct request *rq, struct auth *a)
{
    struct slice token = json_get_str(a->internal, "token");
    const char *text = arena_dup(rq->arena, token.p, token.n);
    const struct json *config;
    struct github_user u;
    struct slice *policies;
    size_t n;
    int r = text ? ask(rq, text, &config, &u, &policies, &n) : -ENOMEM;

    if (r == 0)
        r = auth_policies_unchanged(rq, a, policies, n);
    if (r == 0)
        auth_params_times(config, a);
    return r;
}

static const struct field login_fields[] = {{"token", F_STR, NULL, "A personal access token"},
                                            {NULL, F_END, NULL, NULL}};

static const struct route routes[] = {{"config", .read = read_config, .write = write_config,
                                       .fields = config_fields,
                                       .help = "The organization, and where GitHub is"},
                                      {"login", .write = login, .fields = login_fields,
                                       .anon = true, .help = "A token for a token of GitHub"},
                                      {NULL}};
static const struct route *const tables[] = {github_map_routes, NULL};

const struct engine github_engine = {.type = "github",
                                     .auth = true,
                                     .description = "Members of an organization on GitHub",
                                     .routes = routes,
                                     .more = tables,
                                     .renew_auth = renew};
