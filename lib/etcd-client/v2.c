#include "etcd-client/v2.h"

#include "base/clock.h"
#include "base/percent.h"
#include "etcd-client/client_http.h"

/* A watch that has been silent so long is made anew, at the next endpoint: the API has no pings,
 * and a member that has lost the others is silent too. */
#define SILENCE_NS (30 * NS_PER_S)

struct v2 {
    struct endpoint *endpoints;
    size_t n, at;
    struct tls_context *tls;
    char *authorization; /* or NULL */
    uint64_t dial_ns, command_ns;
    struct http_pending *pending; /* NULL: no request is under way */
    uint64_t sent_ns;
    struct arena arena;
};

int v2_new(const struct client_conf *conf, struct v2 **ret, struct err *e)
{
    struct v2 *c = xcalloc(1, sizeof *c);
    int r = conf->endpoints[0] ? 0 : err_say(e, ERR_USAGE, "no endpoint is given");

    c->dial_ns = conf->dial_timeout_ns ?: CLIENT_DIAL_TIMEOUT_NS;
    c->command_ns = conf->command_timeout_ns;
    c->authorization = client_http_authorization(conf);
    arena_init(&c->arena, 8 * V2_ANSWER_MAX); /* as a tree */
    for (; r == 0 && conf->endpoints[c->n]; c->n++) {
        c->endpoints = xrealloc(c->endpoints, (c->n + 1) * sizeof *c->endpoints);
        struct endpoint *ep = &c->endpoints[c->n];
        r = endpoint_parse(ep, conf->endpoints[c->n], client_conf_wants_tls(conf), e);
        ep->server_name = conf->server_name ? xstrdup(conf->server_name) : NULL;
        if (r == 0 && ep->tls && !c->tls)
            r = client_http_tls(conf, &c->tls, e);
    }
    if (r < 0)
        v2_free(take_ptr(&c));
    *ret = c;
    return r;
}

void v2_free(struct v2 *c)
{
    if (!c)
        return;
    http_pending_free(take_ptr(&c->pending));
    for (size_t i = 0; i < c->n; i++)
        endpoint_deinit(&c->endpoints[i]);
    free(c->endpoints);
    tls_context_free(c->tls);
    free(c->authorization);
    arena_deinit(&c->arena);
    free(c);
}

static void next_endpoint(struct v2 *c)
{
    http_pending_free(take_ptr(&c->pending));
    c->at = (c->at + 1) % c->n;
}

static int failed(struct v2 *c, int code, struct err *e)
{
    err_wrap(e, code, "%s", c->endpoints[c->at].text);
    next_endpoint(c);
    return code;
}

static int send_to(struct v2 *c, const struct endpoint *ep, const struct v2_request *rq,
                   uint64_t deadline_ns, struct err *e)
{
    const struct client_http_request request = {rq->method, rq->target, c->authorization,
                                                rq->type,   rq->body,   V2_ANSWER_MAX};

    http_pending_free(take_ptr(&c->pending));
    arena_reset(&c->arena);
    if (c->tls && tls_context_stale(c->tls))
        tls_context_reload(c->tls, &(struct err){0}); /* If it fails, the old files stay in use. */
    int r = client_http_start(ep, c->tls, &request,
                              MIN(deadline_ns, clock_mono_ns(&clock_system) + c->dial_ns),
                              &c->pending, e);
    c->sent_ns = clock_mono_ns(&clock_system);
    return r;
}

int v2_exchange(struct v2 *c, const struct v2_request *rq, uint64_t deadline_ns, struct arena *a,
                struct v2_reply *ret, struct err *e)
{
    if (send_to(c, c->endpoints, rq, deadline_ns, e) < 0)
        return -ENOTCONN;
    const uint64_t begun_ns = rq->waits || !c->command_ns ? UINT64_MAX : c->sent_ns + c->command_ns;
    cleanup_http_pending struct http_pending *pending = take_ptr(&c->pending);
    struct v2_response response;
    int r = client_http_wait(pending, MIN(begun_ns, deadline_ns), -1, &response, e);
    if (r == ERR_DEADLINE && response.status)
        r = client_http_wait(pending, deadline_ns, -1, &response, e);
    return r < 0 ? r : v2_reply_read(a, &response, ret, e);
}

static int send_request(struct v2 *c, const struct v2_call *rq, struct err *e)
{
    cleanup_buf struct buf target = {.max = SIZE_MAX};

    buf_append_str(&target, "/v2/keys");
    percent_encode(&target, rq->key, "/");
    buf_printf(&target, "?%s", rq->query);
    const struct v2_request whole = {rq->method, buf_cstr(&target), rq->form.n ? V2_FORM : NULL,
                                     rq->form};
    int r = send_to(c, &c->endpoints[c->at], &whole, UINT64_MAX, e);
    return r < 0 ? failed(c, ERR_UNAVAILABLE, e) : 0;
}

/* waited: what client_http_wait has ended with. */
static int take_answer(struct v2 *c, int waited, const struct v2_response *response,
                       struct v2_answer *ret, struct err *e)
{
    int r = waited < 0 ? ERR_UNAVAILABLE : v2_answer_read(&c->arena, response, ret, e);

    http_pending_free(take_ptr(&c->pending));
    return r < 0 ? failed(c, r, e) : 0;
}

int v2_call(struct v2 *c, const struct v2_call *rq, struct v2_answer *ret, struct err *e)
{
    int r = ERR_UNAVAILABLE;

    for (size_t i = 0; i < c->n && r == ERR_UNAVAILABLE; i++) {
        if (send_request(c, rq, e) < 0)
            continue;
        const uint64_t deadline_ns = c->command_ns ? c->sent_ns + c->command_ns : UINT64_MAX;
        struct v2_response response;
        r = client_http_wait(c->pending, deadline_ns, -1, &response, e);
        r = take_answer(c, r, &response, ret, e);
        if (strcmp(rq->method, "GET") != 0)
            break; /* it may have been done */
    }
    return r;
}

int v2_get(struct v2 *c, struct slice key, struct v2_answer *ret, struct err *e)
{
    return v2_call(c, &(struct v2_call){"GET", key, "quorum=true&recursive=true&sorted=true"}, ret,
                   e);
}

int v2_swap(struct v2 *c, struct slice key, struct slice value, int64_t modified, int64_t ttl_s,
            struct v2_answer *ret, struct err *e)
{
    cleanup_free char *query =
        modified ? xasprintf("prevIndex=%" PRId64, modified) : xstrdup("prevExist=false");
    cleanup_buf struct buf form = {.max = SIZE_MAX};

    buf_append_str(&form, "value=");
    percent_encode_query(&form, value);
    if (ttl_s)
        buf_printf(&form, "&ttl=%" PRId64, ttl_s);
    return v2_call(c, &(struct v2_call){"PUT", key, query, buf_slice(&form)}, ret, e);
}

int v2_watch(struct v2 *c, struct slice key, int64_t from, uint64_t deadline_ns, int wake_fd,
             struct v2_answer *ret, struct err *e)
{
    cleanup_free char *query = xasprintf("wait=true&recursive=true&waitIndex=%" PRId64, from);

    for (;;) {
        for (size_t i = 0; i < c->n && !c->pending; i++)
            send_request(c, &(struct v2_call){"GET", key, query}, e);
        if (!c->pending)
            return ERR_UNAVAILABLE;
        const uint64_t silent_ns = c->sent_ns + SILENCE_NS;
        struct v2_response response;
        int r = client_http_wait(c->pending, MIN(deadline_ns, silent_ns), wake_fd, &response, e);
        if (r == -EINTR || (r == ERR_DEADLINE && deadline_ns < silent_ns))
            return r;
        if (r != ERR_DEADLINE)
            return take_answer(c, r, &response, ret, e);
        next_endpoint(c);
    }
}
