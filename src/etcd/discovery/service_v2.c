/* A folder of the v2 API. Its URL need not lie below /v2/keys, which etcd-client/v2.h takes for
 * granted: services made for discovery have tokens at the top. */
#include "base/clock.h"
#include "base/percent.h"
#include "etcd-client/client_http.h"
#include "etcd-client/v2.h"
#include "etcd/discovery/service.h"
#include "wire/http/http_url.h"

struct folder {
    struct service service;
    struct endpoint endpoint;
    struct tls_context *tls;
    char *path;          /* without a slash at its end */
    char *host;          /* with a port only if the URL has one */
    char *authorization; /* or NULL */
    uint64_t dial_ns, request_ns;
    int64_t index; /* of the last read */
    struct arena arena;
};

/* rest: path and query behind the folder's. A form makes it a PUT. Also ERR_DEADLINE. */
static int ask(struct folder *f, const char *rest, struct slice form, uint64_t timeout_ns,
               struct v2_answer *ret, struct err *e)
{
    cleanup_free char *target = xasprintf("%s%s", f->path, rest);
    const struct client_http_request rq = {
        .method = form.n ? "PUT" : "GET",
        .target = target,
        .host = f->host,
        .authorization = f->authorization,
        .type = form.n ? V2_FORM : NULL,
        .body = form,
        .response_max = SERVICE_ANSWER_MAX,
    };
    cleanup_http_pending struct http_pending *pending = NULL;
    struct v2_response response;

    if (client_http_start(&f->endpoint, f->tls, &rq, clock_mono_ns(&clock_system) + f->dial_ns,
                          &pending, e) < 0)
        return ERR_UNAVAILABLE;
    int r = client_http_wait(pending, clock_mono_ns(&clock_system) + timeout_ns, -1, &response, e);
    if (r < 0)
        return r == ERR_DEADLINE ? r : ERR_UNAVAILABLE;
    arena_reset(&f->arena);
    r = v2_answer_read(&f->arena, &response, ret, e);
    if (r == ERR_UNIMPLEMENTED || r == ERR_MALFORMED)
        return err_set(e, ERR_CONFIG,
                       "bad discovery endpoint: no v2 API answers there. The URL has the form "
                       "http://HOST:2379/v2/keys/FOLDER, of an etcd with --enable-v2");
    return r;
}

static int ask_briefly(struct folder *f, const char *rest, struct slice form, struct v2_answer *ret,
                       struct err *e)
{
    int r = ask(f, rest, form, f->request_ns, ret, e);

    return r == ERR_DEADLINE ? err_set(e, ERR_UNAVAILABLE, "no answer in time") : r;
}

static int read_roll(struct service *s, struct roll *ret, struct err *e)
{
    struct folder *f = container_of(s, struct folder, service);
    struct v2_answer a;
    int r = ask_briefly(f, "/_config/size?quorum=true", SLICE_EMPTY, &a, e);

    if (r == 0 && a.outcome != V2_DONE)
        return err_set(e, ERR_CONFIG,
                       "size key not found: check the URL, or say how many members found the "
                       "cluster with 'curl -X PUT URL/_config/size -d value=3'");
    if (r == 0)
        r = roll_set_size(ret, a.value, e);
    if (r == 0)
        r = ask_briefly(f, *f->path ? "?quorum=true" : "/?quorum=true", SLICE_EMPTY, &a, e);
    if (r < 0)
        return r;
    f->index = a.index;
    json_each (it, json_get(a.node, "nodes"))
        roll_add(ret, json_get_str(it, "key"), json_get_str(it, "value"),
                 json_get_i64(it, "createdIndex", 0));
    return 0;
}

static int enrol(struct service *s, const struct roll_entry *self, struct err *e)
{
    cleanup_free char *rest =
        xasprintf("/%.*s?prevExist=false", (int)self->id.n, (const char *)self->id.p);
    cleanup_buf struct buf form = {.max = SIZE_MAX};
    struct v2_answer a;

    buf_append_str(&form, "value=");
    percent_encode_query(&form, self->value);
    return ask_briefly(container_of(s, struct folder, service), rest, buf_slice(&form), &a, e);
}

static int await(struct service *s, struct err *e)
{
    struct folder *f = container_of(s, struct folder, service);
    cleanup_free char *rest = xasprintf("%s?wait=true&recursive=true&waitIndex=%" PRId64,
                                        *f->path ? "" : "/", f->index + 1);
    struct v2_answer a;
    int r = ask(f, rest, SLICE_EMPTY, SERVICE_SILENCE_NS, &a, e);

    return r == ERR_DEADLINE ? 0 : r;
}

static void folder_free(struct service *s)
{
    struct folder *f = container_of(s, struct folder, service);

    endpoint_deinit(&f->endpoint);
    tls_context_free(f->tls);
    arena_deinit(&f->arena);
    free(f->path);
    free(f->host);
    free(f->authorization);
    free(f);
}

int service_v2_new(const char *url, const struct client_conf *conf, struct service **ret,
                   struct err *e)
{
    struct folder *f = xcalloc(1, sizeof *f);
    struct http_url u;

    f->service = (struct service){read_roll, enrol, await, folder_free};
    f->dial_ns = conf->dial_timeout_ns ?: CLIENT_DIAL_TIMEOUT_NS;
    f->request_ns = conf->command_timeout_ns ?: SERVICE_SILENCE_NS;
    arena_init(&f->arena, 8 * SERVICE_ANSWER_MAX); /* as a tree */
    *ret = &f->service;
    if (http_url_parse(url, &u) < 0 || strchr(url, '?'))
        return err_set(e, ERR_CONFIG,
                       "expected a URL such as http://HOST:2379/v2/keys/FOLDER, without a user or "
                       "a query");
    if (!u.tls && (conf->cacert || conf->cert))
        return err_set(e, ERR_CONFIG,
                       "certificates are given, so the URL must begin with https://");
    while (u.target.n && u.target.p[u.target.n - 1] == '/')
        u.target.n--;
    f->path = xasprintf("%.*s", (int)u.target.n, (const char *)u.target.p);
    f->host = xasprintf("%.*s", (int)u.authority.n, (const char *)u.authority.p);
    f->authorization = client_http_authorization(conf);
    cleanup_free char *address =
        xasprintf(strchr(u.host, ':') ? "[%s]:%u" : "%s:%u", u.host, u.port);
    int r = endpoint_parse(&f->endpoint, address, u.tls, e);
    return r == 0 && u.tls ? client_http_tls(conf, &f->tls, e) : r;
}
