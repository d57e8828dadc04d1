#include "ring/vault.h"

#include "base/clock.h"
#include "base/file.h"
#include "fetch/http.h"

#define TIMEOUT_MS   30000
#define RETRIES      2
#define LOGIN_MAX    ((size_t)4 << 20) /* memory of a login and its answer */
#define JWT_PATH     "/var/run/secrets/kubernetes.io/serviceaccount/token"
#define JWT_MAX      (64u * 1024)
#define LOGIN_AGE_NS (60 * NS_PER_S) /* a younger token that is refused lacks a right, not time */

struct vault {
    struct vault_conf conf;
    struct http *http;
    char *header;      /* with the token */
    const char *extra; /* one more line for the request at hand, or NULL */
    bool logs_in;      /* by itself, when its token is refused */
    uint64_t login_ns;
};

static void forget_token(struct vault *v)
{
    if (v->header)
        explicit_bzero(v->header, strlen(v->header));
    free(take_ptr(&v->header));
}

static bool is_set(const char *s)
{
    return s && *s;
}

/* One request. *ret: the answer's JSON, or NULL. 0 for any status. */
static int ask(struct vault *v, struct arena *a, const char *method, const char *path,
               const struct json *body, unsigned *ret_status, struct json **ret, struct err *e)
{
    cleanup_free char *target = xasprintf("/v1/%s", path);
    cleanup_free char *name_space =
        is_set(v->conf.name_space) ? xasprintf("X-Vault-Namespace: %s", v->conf.name_space) : NULL;
    cleanup_free char *agent =
        is_set(v->conf.user_agent) ? xasprintf("User-Agent: %s", v->conf.user_agent) : NULL;
    const bool own = !slice_starts(slice_str(v->extra), SLICE_LIT(VAULT_TOKEN_HEADER));
    const char *const more[] = {own ? v->header : NULL, v->extra, name_space, agent};
    const char *headers[ARRAY_LEN(more) + 2] = {"X-Vault-Request: true"};
    size_t n = 1;
    struct slice text = body ? json_text(a, body) : SLICE_EMPTY;
    const struct http_request rq = {
        .method = method, .target = target, .headers = headers, .body = text};
    struct http_reply reply;

    for (size_t i = 0; i < ARRAY_LEN(more); i++)
        if (more[i])
            headers[n++] = more[i];
    if (v->conf.on_wait)
        v->conf.on_wait(v->conf.ctx, true);
    int r = http_send(v->http, &rq, &reply, e);
    if (v->conf.on_wait)
        v->conf.on_wait(v->conf.ctx, false);
    *ret = NULL;
    *ret_status = reply.status;
    if (r == 0 && reply.body.n)
        json_parse(a, slice_of(arena_dup(a, reply.body.p, reply.body.n), reply.body.n), ret, NULL);
    buf_wipe(&reply.body);
    buf_deinit(&reply.body);
    free(reply.url);
    return r;
}

static int refused(const char *path, unsigned status, const struct json *answer, struct err *e)
{
    struct json *errors = json_get(answer, "errors");
    struct slice why = errors && errors->first ? errors->first->text : SLICE_EMPTY;

    return err_say(e,
                   status == 403                    ? ERR_NOT_TRUSTED
                   : status == 404                  ? ERR_NOT_FOUND
                   : status >= 500 || status == 429 ? ERR_UNAVAILABLE
                                                    : ERR_CONFIG,
                   "Vault answers %u to %s%s%.*s", status, path, why.n ? ": " : "", (int)why.n,
                   why.n ? (const char *)why.p : "");
}

/*
 * Logging in.
 */

/* What a method sends, and where. */
struct method {
    const char *type, *mount;
    struct {
        const char *field, *option;
        size_t at;
        bool optional;
    } sends[3];
};
#define OPTION(name, member) name, offsetof(struct vault_conf, member)
static const struct method methods[] = {
    {"app-role",
     "approle",
     {{"role_id", OPTION("role-id", role_id)},
      {"secret_id", OPTION("secret-id", secret_id), true}}},
    {"app-id",
     "app-id",
     {{"app_id", OPTION("app-id", app_id)}, {"user_id", OPTION("user-id", user_id)}}},
    {"github", "github", {{"token", OPTION("auth-token", token)}}},
    {"userpass", "userpass", {{"password", OPTION("password", password)}}},
    {"kubernetes",
     "kubernetes",
     {{"role", OPTION("role-id", role_id)}, {"jwt", OPTION("jwt", jwt), true}}},
    {"jwt", "jwt", {{"role", OPTION("role-id", role_id), true}, {"jwt", OPTION("jwt", jwt)}}},
    {"cert", "cert", {{"name", OPTION("role-id", role_id), true}}},
};

static const struct method *find_method(const char *type)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(type, methods[i].type) == 0 || strcmp(type, methods[i].mount) == 0)
            return &methods[i];
    return NULL;
}

static int add_jwt(struct arena *a, struct json *body, struct err *e)
{
    cleanup_buf struct buf jwt = {.max = JWT_MAX};
    int r = file_read(AT_FDCWD, JWT_PATH, &jwt);

    if (r < 0)
        return err_set(e, r, "%s", JWT_PATH);
    struct slice s = slice_trim(buf_slice(&jwt), " \n");
    json_set_cstr(body, "jwt", json_str(a, slice_of(arena_dup(a, s.p, s.n), s.n)));
    return 0;
}

static int make_body(const struct vault_conf *c, const struct method *m, struct arena *a,
                     struct json *body, struct err *e)
{
    for (size_t i = 0; i < ARRAY_LEN(m->sends) && m->sends[i].field; i++) {
        const char *v = *(char *const *)(const void *)((const char *)c + m->sends[i].at);
        if (!is_set(v) && m->sends[i].optional)
            continue;
        if (!is_set(v))
            return err_set(e, ERR_CONFIG, "%s is missing from configuration", m->sends[i].option);
        json_set_cstr(body, m->sends[i].field, json_cstr(a, v));
    }
    if (strcmp(m->type, "kubernetes") == 0 && !is_set(c->jwt))
        return add_jwt(a, body, e);
    if (strcmp(m->type, "userpass") == 0 && !is_set(c->username))
        return err_set(e, ERR_CONFIG, "username is missing from configuration");
    return 0;
}

void vault_set_token(struct vault *v, struct slice token)
{
    forget_token(v);
    v->header = xasprintf(VAULT_TOKEN_HEADER "%.*s", (int)token.n, (const char *)token.p);
}

struct slice vault_token(const struct vault *v)
{
    return v->header ? slice_str(v->header + strlen(VAULT_TOKEN_HEADER)) : SLICE_EMPTY;
}

static int log_in_by(struct vault *v, const struct vault_conf *c, struct arena *a,
                     int64_t *ret_lease_s, struct err *e)
{
    const struct method *m = find_method(c->type);
    struct json *body = json_obj(a), *answer;
    int r = make_body(c, m, a, body, e);

    if (r < 0)
        return r;
    bool user = strcmp(m->type, "userpass") == 0;
    cleanup_free char *path = xasprintf("auth/%s/login%s%s", is_set(c->mount) ? c->mount : m->mount,
                                        user ? "/" : "", user ? c->username : "");
    r = vault_ask_with(v, a, VAULT_TOKEN_HEADER, path, body, &answer, e); /* with none */
    if (r < 0)
        return r;
    struct slice token = json_get_str(json_get(answer, "auth"), "client_token");
    if (!token.n)
        return err_set(e, ERR_CONFIG, "Unable to authenticate");
    vault_set_token(v, token);
    *ret_lease_s = json_get_i64(json_get(answer, "auth"), "lease_duration", 0);
    return 0;
}

int vault_check_method(const char *type, struct err *e)
{
    if (find_method(type) || strcmp(type, "token") == 0)
        return 0;
    return err_set(e, ERR_CONFIG,
                   "auth type '%s': expected token, app-role, userpass, github, kubernetes, jwt, "
                   "cert or app-id",
                   type);
}

int vault_log_in(struct vault *v, const struct vault_conf *c, int64_t *ret_lease_s, struct err *e)
{
    struct arena a;

    *ret_lease_s = 0;
    v->login_ns = clock_mono_ns(&clock_system);
    if (!is_set(c->type))
        return err_set(e, ERR_CONFIG, "you have to set the auth type when using the vault backend");
    if (strcmp(c->type, "token") == 0) {
        if (!is_set(c->token))
            return err_set(e, ERR_CONFIG, "token is missing from configuration");
        vault_set_token(v, slice_str(c->token));
        return 0;
    }
    if (vault_check_method(c->type, e) < 0)
        return ERR_CONFIG;
    arena_init(&a, LOGIN_MAX);
    int r = log_in_by(v, c, &a, ret_lease_s, e);
    arena_reset_wipe(&a);
    arena_deinit(&a);
    return r;
}

static const char *or_null(const char *s)
{
    return is_set(s) ? s : NULL;
}

static int make(const struct vault_conf *c, unsigned retries, struct vault **ret, struct err *e)
{
    const struct http_conf conf = {
        .address = c->address,
        .ca_cert = or_null(c->ca_cert),
        .ca_path = or_null(c->ca_path),
        .ca_bytes = or_null(c->ca_bytes),
        .client_cert = or_null(c->client_cert),
        .client_key = or_null(c->client_key),
        .tls_server_name = or_null(c->server_name),
        .skip_verify = c->insecure,
        .follow = true,
        .timeout_ms = TIMEOUT_MS,
        .retries = retries,
        .gives_up = c->gives_up,
        .ctx = c->ctx,
    };
    struct vault *v = xcalloc(1, sizeof *v);

    v->conf = *c;
    int r = http_new(&conf, &v->http, e);
    if (r < 0) {
        vault_close(v);
        return r;
    }
    *ret = v;
    return 0;
}

int vault_new(const struct vault_conf *c, struct vault **ret, struct err *e)
{
    return make(c, 0, ret, e);
}

int vault_open(const struct vault_conf *c, struct vault **ret, struct err *e)
{
    int r = make(c, RETRIES, ret, e);

    if (r < 0)
        return r;
    r = vault_log_in(*ret, c, &(int64_t){0}, e);
    if (r < 0)
        vault_close(take_ptr(ret));
    else
        (*ret)->logs_in = strcmp(c->type, "token") != 0;
    return r;
}

void vault_close(struct vault *v)
{
    if (!v)
        return;
    forget_token(v);
    http_free(v->http);
    free(v);
}

int vault_ask(struct vault *v, struct arena *a, const char *method, const char *path,
              const struct json *body, struct json **ret, struct err *e)
{
    unsigned status;
    int r = ask(v, a, method, path, body, &status, ret, e);

    /* The token may have run out. */
    bool old = clock_mono_ns(&clock_system) - v->login_ns > LOGIN_AGE_NS;
    if (r == 0 && status == 403 && old && v->logs_in &&
        vault_log_in(v, &v->conf, &(int64_t){0}, e) == 0)
        r = ask(v, a, method, path, body, &status, ret, e);
    return r == 0 && status >= 400 ? refused(path, status, *ret, e) : r;
}

int vault_ask_with(struct vault *v, struct arena *a, const char *header, const char *path,
                   const struct json *body, struct json **ret, struct err *e)
{
    unsigned status;

    v->extra = header;
    int r = ask(v, a, "PUT", path, body, &status, ret, e);
    v->extra = NULL;
    return r == 0 && status >= 400 ? refused(path, status, *ret, e) : r;
}

int vault_get(struct vault *v, struct arena *a, const char *method, const char *path,
              struct json **ret, struct err *e)
{
    struct json *answer;
    int r = vault_ask(v, a, method, path, NULL, &answer, e);

    *ret = r == 0 ? json_get(answer, "data") : NULL;
    return r == ERR_NOT_FOUND ? 0 : r;
}

/*
 * Mounts.
 */

int vault_find_mount(struct vault *v, struct arena *a, struct slice path, struct vault_mount *ret,
                     struct err *e)
{
    struct json *asked, *data = NULL;

    path = slice_trim(path, "/");
    asked =
        json_fmt(a, "sys/internal/ui/mounts/%.*s", (int)path.n, path.n ? (const char *)path.p : "");
    *ret = (struct vault_mount){0};
    if (!asked)
        return err_say(e, ERR_LIMIT, "the answers of Vault take too much memory");
    int r = vault_get(v, a, "GET", arena_dup(a, asked->text.p, asked->text.n), &data, e);
    if (r < 0 || !data)
        return r == ERR_UNAVAILABLE ? r : 0;
    ret->path = json_get_str(data, "path");
    ret->versioned = slice_eq_str(json_get_str(json_get(data, "options"), "version"), "2");
    return 0;
}

const char *vault_path(struct arena *a, const struct vault_mount *m, const char *what,
                       struct slice path)
{
    path = slice_trim(path, "/");
    struct slice rest = slice_skip(path, MIN(m->path.n, path.n));
    bool said =
        slice_starts(rest, SLICE_LIT("data/")) || slice_starts(rest, SLICE_LIT("metadata/"));
    struct json *text = m->versioned && !said
                            ? json_fmt(a, "%.*s%s/%.*s", (int)m->path.n, (const char *)m->path.p,
                                       what, (int)rest.n, rest.n ? (const char *)rest.p : "")
                            : json_fmt(a, "%.*s", (int)path.n, (const char *)path.p);

    return text ? arena_dup(a, text->text.p, text->text.n) : "";
}
