#include "vault/cli/login.h"

#include "aws/login.h"
#include "vault/cli/gotext.h"
#include "vault/cli/kvargs.h"
#include "vault/cli/login_mfa.h"
#include "vault/cli/login_oidc.h"
#include "vault/cli/output.h"
#include "vault/cli/prompt.h"
#include "vault/cli/token_file.h"
#include "vault/core/field.h"

/* A method: what it is asked with. Everything else given as K=V goes along. */
static const struct method {
    const char *name;
    bool user;          /* the login path ends in a user name */
    const char *secret; /* a field asked for when it is missing; NULL: none */
    const char *question;
    const char *variable; /* environment to take it from first; NULL: none */
} methods[] = {
    {"token", false, "token", "Token (will be hidden): ", NULL},
    {"userpass", true, "password", "Password (will be hidden): ", NULL},
    {"ldap", true, "password", "Password (will be hidden): ", "VAULT_LDAP_PASSWORD"},
    {"radius", true, "password", "Password (will be hidden): ", NULL},
    {"okta", true, "password", "Password (will be hidden): ", NULL},
    {"github", false, "token",
     "GitHub Personal Access Token (will be hidden): ", "VAULT_AUTH_GITHUB_TOKEN"},
    {"aws", false, NULL, NULL, NULL},
    {"cert", false, NULL, NULL, NULL},
    {"approle", false, "secret_id", "Secret ID (will be hidden): ", NULL},
    {"app-id", false, "user_id", "User ID (will be hidden): ", NULL},
    {"jwt", false, "jwt", "JWT (will be hidden): ", NULL},
    {"oidc", false, NULL, NULL, NULL},
    {"kubernetes", false, "jwt", "JWT (will be hidden): ", NULL},
};

static const struct method *find(const char *name)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(methods[i].name, name) == 0)
            return &methods[i];
    return NULL;
}

static int cannot_ask(struct cli *c, const char *what, const char *why)
{
    return cli_fail(
        c, 2, "Error authenticating: %s",
        go_wrap(c,
                cli_fmt(c,
                        "An error occurred attempting to ask for a %s. The raw error message is "
                        "shown below, but usually this is because you attempted to pipe a value "
                        "into the command or you are executing outside of a terminal (tty). If "
                        "you want to pipe the value, pass \"-\" as the argument to read from "
                        "stdin. The raw error was: %s",
                        what, why),
                0));
}

static char *trimmed(struct cli *c, struct slice s, const char *ends)
{
    while (s.n && strchr(ends, s.p[s.n - 1]))
        s.n--;
    return cli_str(c, s);
}

/* The secret field from the words, the environment or the terminal. */
static int complete(struct cli *c, const struct method *m, struct json *config)
{
    const char *env = m->variable ? getenv(m->variable) : NULL;
    struct slice given = m->secret ? json_get_str(config, m->secret) : SLICE_EMPTY;
    struct err e = {0};
    char *value;

    if (!m->secret)
        return 0;
    if (given.n) {
        /* A user's password may end with a space. */
        value = trimmed(c, given, m->user ? "\r\n" : " \t\r\n");
    } else if (env && *env) {
        value = cli_fmt(c, "%s", env);
    } else if (c->f.non_interactive) {
        return cli_fail(c, 2,
                        "Error authenticating: '%s' must be specified with "
                        "-non-interactive",
                        m->secret);
    } else if ((m->user ? prompt_password : prompt_hidden)(c, m->question, &value, &e) < 0) {
        return cannot_ask(c, m->secret, e.msg);
    }
    json_set_cstr(config, m->secret, json_cstr(&c->a, value));
    return 0;
}

static struct json *null_to(struct cli *c, const struct json *v, struct json *other)
{
    return v && v->kind != JSON_NULL ? json_clone(&c->a, v) : other;
}

/* What a lookup says of a token, shaped as a login would have answered. */
static struct api_secret *as_login(struct cli *c, const struct json *data)
{
    struct arena *a = &c->a;
    struct json *root = json_obj(a), *auth = json_obj(a);

    json_set_cstr(auth, "client_token", null_to(c, json_get(data, "id"), json_cstr(a, "")));
    json_set_cstr(auth, "accessor", null_to(c, json_get(data, "accessor"), json_cstr(a, "")));
    json_set_cstr(auth, "policies", null_to(c, json_get(data, "policies"), json_null(a)));
    json_set_cstr(auth, "token_policies", null_to(c, json_get(data, "policies"), json_null(a)));
    json_set_cstr(auth, "metadata", null_to(c, json_get(data, "meta"), json_null(a)));
    json_set_cstr(auth, "lease_duration", null_to(c, json_get(data, "ttl"), json_i64(a, 0)));
    json_set_cstr(auth, "renewable", null_to(c, json_get(data, "renewable"), json_bool(a, false)));
    json_set_cstr(root, "auth", auth);
    return secret_of(c, root);
}

static int by_token(struct cli *c, const struct json *config, struct api_secret **ret)
{
    const bool shown = c->f.output_curl_string || c->f.output_policy;
    const struct slice lookup = json_get_str(config, "lookup");
    bool looks_up = true;
    struct api_answer a;

    c->token = cli_str(c, json_get_str(config, "token"));
    if (lookup.n && field_bool(lookup, &looks_up) < 0)
        return cli_fail(c, 2, "Error authenticating: Failed to parse \"lookup\" as boolean");
    if (!looks_up) {
        struct json *known = json_obj(&c->a);
        json_set_cstr(known, "id", json_cstr(&c->a, c->token));
        *ret = as_login(c, known);
        return 0;
    }
    /* The lookup is never wrapped, because a wrapped one holds no token to store. */
    int r = api_call(c, &(struct api_call){"GET", "auth/token/lookup-self", .aside = !shown}, &a);
    if (r < 0)
        return api_fail(c, r, "Error authenticating: error looking up token");
    *ret = as_login(c, json_get(a.json, "data"));
    return 0;
}

static int by_method(struct cli *c, const struct method *m, const char *mount, struct json *config,
                     struct api_secret **ret)
{
    char *path = cli_fmt(c, "auth/%s/login", cli_path_trim(c, mount));
    const char *who = getenv("LOGNAME");

    if (m->user) {
        struct slice user = json_get_str(config, "username");
        if (!user.n)
            user = slice_str(who ? who : getenv("USER"));
        if (!user.n)
            return cli_fail(c, 2,
                            "Error authenticating: 'username' not supplied and neither "
                            "'LOGNAME' nor 'USER' env vars set");
        path = cli_fmt(c, "%s/%s", path, cli_str(c, user));
        json_remove(config, SLICE_LIT("username"));
    }
    c->token = ""; /* an old token could only hurt */
    int r = api_write(c, path, config, ret);
    return r < 0 ? api_fail(c, r, "Error authenticating") : 0;
}

/* Replaces the words with the fields of a login, so that no secret key goes to the server. */
static int sign_for_aws(struct cli *c, struct json **config)
{
    struct arena *a = &c->a;
    const struct json *words = *config;
    const struct aws_login how = {{aws_member(a, words, "aws_access_key_id"),
                                   aws_member(a, words, "aws_secret_access_key"),
                                   aws_member(a, words, "aws_security_token")},
                                  aws_member(a, words, "region"),
                                  aws_member(a, words, "header_value")};
    cleanup_aws_client struct aws_client client = {a, .retries = AWS_RETRIES};
    struct err e = {0};

    *config = json_obj(a);
    json_set_cstr(*config, "role", json_cstr(a, aws_member(a, words, "role")));
    if (aws_login_sign(&client, &how, *config, &e) < 0)
        return cli_fail(c, 2, "Error authenticating: %s", e.msg);
    return 0;
}

/* The answer inside a wrapping token. */
static int take_out(struct cli *c, struct api_secret **s)
{
    struct json *body = NULL;
    struct api_answer a;

    c->token = cli_str(c, json_get_str((*s)->wrap_info, "token"));
    int r = api_call(
        c, &(struct api_call){"PUT", "sys/wrapping/unwrap", .body = body, .aside = true}, &a);
    if (r < 0)
        return api_fail(c, r, "Error extracting token");
    *s = secret_of(c, a.json);
    return 0;
}

static int settle(struct cli *c, bool unwrap, struct api_secret **s)
{
    if (!*s)
        return cli_fail(c, 2, "Vault returned an empty secret");
    if (!(*s)->auth && (*s)->wrap_info) {
        if (!json_get_str((*s)->wrap_info, "wrapped_accessor").n)
            return cli_fail(c, 2,
                            "Error extracting token: wrapped response does not contain a "
                            "token");
        if (!unwrap)
            return 0;
        int r = take_out(c, s);
        if (r)
            return r;
    }
    if (!*s || !(*s)->auth)
        return cli_fail(c, 2, "Error extracting token: no auth or wrapping info in response");
    return 0;
}

static int parse_words(struct cli *c, bool token, int argc, char **argv, struct json **ret)
{
    cleanup_free char **words = xcalloc((size_t)argc + 1, sizeof *words);
    struct err e = {0};

    for (int i = 0; i < argc; i++)
        words[i] = argv[i];
    if (token && argc && !strchr(words[0], '='))
        words[0] = cli_fmt(c, "token=%s", words[0]);
    if (kvargs_strings(c, argc, words, ret, &e) < 0)
        return cli_fail(c, 1, "Error parsing configuration: %s", e.msg);
    return 0;
}

int login(struct cli *c, const char *method, const char *mount, int argc, char **argv, bool unwrap,
          struct api_secret **ret)
{
    const struct method *m = find(method);
    struct json *config;

    *ret = NULL;
    if (!m)
        return cli_fail(
            c, 1, "%s",
            go_wrap(c,
                    cli_fmt(c,
                            "Unknown auth method: %s. Use \"vault auth list\" to see the complete "
                            "list of auth methods. Additionally, some auth methods are only "
                            "available via the HTTP API.",
                            method),
                    0));
    bool token = strcmp(method, "token") == 0;
    int r = parse_words(c, token, argc, argv, &config);
    if (r)
        return r;
    struct slice given = json_get_str(config, "mount");
    mount = given.n ? cli_str(c, given) : mount && *mount ? mount : method;
    json_remove(config, SLICE_LIT("mount"));
    r = strcmp(method, "aws") == 0 ? sign_for_aws(c, &config) : complete(c, m, config);
    if (r)
        return r;
    if (strcmp(method, "oidc") == 0)
        r = login_oidc(c, mount, config, ret);
    else
        r = token ? by_token(c, config, ret) : by_method(c, m, mount, config, ret);
    if (r || c->f.output_curl_string || c->f.output_policy)
        return r;
    r = login_second_factor(c, ret);
    return r || !*ret ? r : settle(c, unwrap, ret);
}

int login_store(struct cli *c, const struct api_secret *s)
{
    struct err e = {0};
    char *token = cli_str(c, json_get_str(s->auth, "client_token"));

    if (token_file_write(token, &e) == 0)
        return 0;
    cli_fail(c, 2, "Error storing token: %s", e.msg);
    cli_fail(c, 2, "%s\n",
             go_wrap(c,
                     "Authentication was successful, but the token was not persisted. The "
                     "resulting token is shown below for your records.",
                     0));
    output_secret(c, s);
    return 2;
}
