#include "vault/sys/cors.h"

#include <pthread.h>
#include <stdatomic.h>

#include "vault/core/vault.h"

#define MEMORY_MAX  (1024 * 1024) /* of origins and headers */
#define MAX_AGE     "300"         /* seconds a browser keeps a preflight's answer; upstream's */
#define ORIGIN_SEEN 512           /* longer ones are no origins */

static const char *const methods[] = {"DELETE", "GET", "OPTIONS", "POST", "PUT", "PATCH", "LIST"};
static const char methods_text[] = "DELETE,GET,OPTIONS,POST,PUT,PATCH,LIST";
/* What our own clients send; more can be allowed beside them. */
static const char *const own_headers[] = {"Content-Type",
                                          "X-Requested-With",
                                          "X-Vault-AWS-IAM-Server-ID",
                                          "X-Vault-MFA",
                                          "X-Vault-No-Request-Forwarding",
                                          "X-Vault-Wrap-Format",
                                          "X-Vault-Wrap-TTL",
                                          "X-Vault-Policy-Override",
                                          "Authorization",
                                          "X-Vault-Token"};

struct cors {
    _Atomic bool enabled; /* looked at without the lock: most servers have no use for it */
    pthread_rwlock_t lock;
    pthread_mutex_t loading; /* one at a time, so that the last to load has the newest */
    struct arena arena;
    const struct json *settings; /* in the arena */
};

struct cors *cors_new(void)
{
    struct cors *c = xcalloc(1, sizeof *c);

    pthread_rwlock_init(&c->lock, NULL);
    pthread_mutex_init(&c->loading, NULL);
    arena_init(&c->arena, MEMORY_MAX);
    return c;
}

void cors_free(struct cors *c)
{
    if (!c)
        return;
    pthread_rwlock_destroy(&c->lock);
    pthread_mutex_destroy(&c->loading);
    arena_deinit(&c->arena);
    free(c);
}

/*
 * Settings: stored, and in force.
 */

static int stored(struct request *rq, struct json **ret)
{
    int r = view_get_json(&rq->root, slice_str(CORS_PATH), ret);

    if (r != -ENOENT)
        return r;
    *ret = json_obj(rq->arena);
    return 0;
}

static void put_in_force(struct cors *c, const struct json *settings)
{
    pthread_rwlock_wrlock(&c->lock);
    arena_reset(&c->arena);
    c->settings = json_clone(&c->arena, settings);
    atomic_store(&c->enabled, json_get_bool(settings, "enabled", false));
    pthread_rwlock_unlock(&c->lock);
}

int cors_load(struct request *rq)
{
    struct json *settings;
    int r = stored(rq, &settings);

    if (r == 0)
        put_in_force(rq->vault->cors, settings);
    return r;
}

static int load(struct request *rq, void *ctx)
{
    return cors_load(rq);
}

/* After the commit of a change: in a transaction of its own, which sees this change or a later one.
 */
static void reload(void *ctx)
{
    struct vault *v = ctx;

    pthread_mutex_lock(&v->cors->loading);
    (void)vault_internal(v, load, NULL);
    pthread_mutex_unlock(&v->cors->loading);
}

static int save(struct request *rq, const struct json *settings)
{
    int r = view_put_json(&rq->root, slice_str(CORS_PATH), settings);

    if (r == 0 && rq->vault->cors)
        request_on_done(rq, reload, rq->vault);
    return r;
}

static int read_settings(struct request *rq)
{
    struct json *settings;
    int r = stored(rq, &settings);

    if (r < 0)
        return r;
    bool enabled = json_get_bool(settings, "enabled", false);
    rq->resp.top_level_too = true;
    out_bool(rq, "enabled", enabled);
    if (enabled) {
        out_json(rq, "allowed_origins", json_get(settings, "allowed_origins"));
        out_json(rq, "allowed_headers", json_get(settings, "allowed_headers"));
    }
    return 0;
}

bool cors_is_own_header(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(own_headers); i++)
        if (slice_eq_str(name, own_headers[i]))
            return true;
    return false;
}

static struct json *all_headers(struct request *rq)
{
    size_t n;
    const struct slice *more = req_list(rq, "allowed_headers", &n);
    struct json *list = json_arr(rq->arena);

    for (size_t i = 0; i < ARRAY_LEN(own_headers); i++)
        json_add(list, json_cstr(rq->arena, own_headers[i]));
    for (size_t i = 0; i < n; i++)
        json_add(list, json_str(rq->arena, more[i]));
    return list;
}

static bool has_wildcard(const struct slice *origins, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (slice_eq_str(origins[i], "*"))
            return true;
    return false;
}

/* What goes into a header must not end it. */
static bool is_header_text(const struct slice *s, size_t n)
{
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < s[i].n; k++)
            if (s[i].p[k] < 0x20 || s[i].p[k] >= 0x7f)
                return false;
    return true;
}

static int write_settings(struct request *rq)
{
    size_t n, nheaders;
    const struct slice *origins = req_list(rq, "allowed_origins", &n);
    const struct slice *headers = req_list(rq, "allowed_headers", &nheaders);
    struct json *settings = json_obj(rq->arena);
    bool enabled = !req_given(rq, "enable") || req_bool(rq, "enable");

    if (enabled && !n)
        return req_fail(rq, 400, "at least one origin or the wildcard must be provided");
    if (n > 1 && has_wildcard(origins, n))
        return req_fail(rq, 400, "wildcard must be the only value");
    if (!is_header_text(origins, n) || !is_header_text(headers, nheaders))
        return req_fail(rq, 400, "origins and headers are printable ASCII");
    json_set_cstr(settings, "enabled", json_bool(rq->arena, enabled));
    if (enabled) {
        json_set_cstr(settings, "allowed_origins", json_strs(rq->arena, origins, n));
        json_set_cstr(settings, "allowed_headers", all_headers(rq));
    }
    return save(rq, settings);
}

static int delete_settings(struct request *rq)
{
    return save(rq, json_obj(rq->arena));
}

/*
 * In force.
 */

static bool same_origin_text(struct slice a, struct slice b)
{
    return a.n == b.n && !strncasecmp((const char *)a.p, (const char *)b.p, a.n);
}

/* With the lock held. */
static bool may_call(const struct cors *c, struct slice origin)
{
    json_each (o, json_get(c->settings, "allowed_origins"))
        if (slice_eq_str(o->text, "*") || same_origin_text(o->text, origin))
            return origin.n <= ORIGIN_SEEN;
    return false;
}

/* "a,b", in the request's arena. */
static struct slice join(struct arena *a, const struct json *list)
{
    struct slice text = slice_str("");

    json_each (item, list)
        text = arena_fmt(a, "%.*s%s%.*s", (int)text.n, (const char *)text.p, text.n ? "," : "",
                         (int)item->text.n, (const char *)item->text.p);
    return text;
}

/* The origin of a request that is somebody else's page's, where that is of interest. */
static struct slice foreign_origin(struct vault *v, const struct request *rq)
{
    if (!v->cors || !rq->http || !atomic_load(&v->cors->enabled))
        return SLICE_EMPTY;
    return http_header_get(rq->http, "origin");
}

static bool is_method(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (slice_eq_str(name, methods[i]))
            return true;
    return false;
}

static void answer_preflight(struct request *rq, struct slice headers)
{
    if (!is_method(http_header_get(rq->http, "access-control-request-method"))) {
        req_fail(rq, 405, "the method asked for is not allowed");
        return;
    }
    rq->resp.status = 200;
    rq->resp.raw_type = "text/plain"; /* and an empty body */
    rq->resp.raw = slice_str("");
    resp_header(rq, "Access-Control-Allow-Methods", slice_str(methods_text));
    resp_header(rq, "Access-Control-Allow-Headers", headers);
    resp_header(rq, "Access-Control-Max-Age", slice_str(MAX_AGE));
    cors_headers(rq->vault, rq);
}

bool cors_answers(struct vault *v, struct request *rq)
{
    struct slice origin = foreign_origin(v, rq), headers = SLICE_EMPTY;

    if (!origin.n)
        return false;
    bool preflight = slice_eq_str(rq->http->method, "OPTIONS");
    pthread_rwlock_rdlock(&v->cors->lock);
    bool allowed = may_call(v->cors, origin);
    if (allowed && preflight)
        headers = join(rq->arena, json_get(v->cors->settings, "allowed_headers"));
    pthread_rwlock_unlock(&v->cors->lock);
    rq->vault = v;
    if (!allowed)
        req_fail(rq, 403, "origin not allowed");
    else if (preflight)
        answer_preflight(rq, headers);
    return !allowed || preflight;
}

void cors_headers(struct vault *v, struct request *rq)
{
    struct slice origin = foreign_origin(v, rq);

    if (!origin.n)
        return;
    pthread_rwlock_rdlock(&v->cors->lock);
    bool allowed = may_call(v->cors, origin);
    pthread_rwlock_unlock(&v->cors->lock);
    if (!allowed)
        return;
    resp_header(rq, "Access-Control-Allow-Origin", origin);
    resp_header(rq, "Vary", slice_str("Origin"));
}

static const struct field cors_fields[] = {
    {"enable", F_BOOL, NULL, "Whether pages of other origins may call"},
    {"allowed_origins", F_LIST, NULL, "Which, or \"*\""},
    {"allowed_headers", F_LIST, NULL, "Headers they may send, beside those of vault's clients"},
    {NULL, F_END}};

const struct route cors_routes[] = {{"config/cors", .read = read_settings, .write = write_settings,
                                     .del = delete_settings, .fields = cors_fields, .sudo = true,
                                     .help = "Which pages of other origins may call"},
                                    {NULL}};
