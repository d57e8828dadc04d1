/* Watch: the shell of fanout.h. Each feed is a stream of its own to the member, with one watch. */
#include "base/rng.h"
#include "etcd/proxy/proxy.h"

/* Requests for progress that the member has not taken yet, beyond which more say nothing new. */
#define UNSENT_BYTES_MAX 1024

struct upstream {
    struct proxy *proxy;
    struct fanout_feed *feed;
    struct grpc_client_call *call; /* NULL: it waits for a member */
    struct errand errand;
};

/* --- the member's side --- */

static void on_answer(struct grpc_client_call *call, struct slice raw)
{
    struct upstream *u = grpc_client_call_user(call);
    struct proxy *p = u->proxy;
    const ProtobufCMessage *m = proxy_leave(p, &etcdserverpb__watch_response__descriptor, raw);

    if (m)
        fanout_feed_answer(u->feed, (const void *)m);
    else
        fanout_feed_fail(u->feed, GRPC_INTERNAL, PROXY_NAME "a member's answer cannot be decoded");
    arena_reset(&p->scratch);
}

static void on_status(struct grpc_client_call *call, int status, struct slice text,
                      const struct http_header *trailers, size_t n)
{
    struct upstream *u = grpc_client_call_user(call);

    u->call = NULL;
    /* Upstream's members cancel their streams when they stop. */
    if (proxy_lost(status, text) || status == GRPC_CANCELED || status == GRPC_OK) {
        proxy_errand_later(u->proxy, &u->errand);
        return;
    }
    cleanup_free char *words = xasprintf("%.*s", (int)text.n, text.n ? (const char *)text.p : "");
    fanout_feed_fail(u->feed, status, words);
}

static bool go(struct errand *x)
{
    static const struct grpc_client_handler handler = {.on_message = on_answer,
                                                       .on_status = on_status};
    struct upstream *u = container_of(x, struct upstream, errand);
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    Etcdserverpb__WatchCreateRequest create;

    if (!grpc_link_client(u->proxy->link))
        return false;
    struct slice credentials = fanout_feed_request(u->feed, &create);
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    u->call = proxy_open(u->proxy->link, PROXY_WATCH_PATH, credentials, SLICE_EMPTY, &handler, u);
    if (u->call)
        grpc_client_send(u->call, &q.base);
    return u->call != NULL;
}

static void give_up(struct errand *x, const char *why)
{
    fanout_feed_fail(container_of(x, struct upstream, errand)->feed, GRPC_UNAVAILABLE, why);
}

static void *open_feed(void *proxy, struct fanout_feed *f)
{
    struct upstream *u = xmalloc(sizeof *u);

    *u = (struct upstream){.proxy = proxy, .feed = f, .errand = {.go = go, .give_up = give_up}};
    list_init(&u->errand.node);
    proxy_errand(proxy, &u->errand);
    return u;
}

static void ask_progress(void *upstream)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct upstream *u = upstream;

    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    q.progress_request = &progress;
    if (u->call && grpc_client_queued(u->call) < UNSENT_BYTES_MAX)
        grpc_client_send(u->call, &q.base);
}

static void close_feed(void *upstream)
{
    struct upstream *u = upstream;

    if (u->call)
        grpc_client_cancel(u->call);
    list_del(&u->errand.node);
    free(u);
}

/* --- the client's side --- */

/* It does not fail: the link takes no answer that is too large, and a slow client gets no more. */
static void send_answer(void *call, const Etcdserverpb__WatchResponse *m)
{
    grpc_call_send(call, &m->base);
}

static bool is_slow(void *call)
{
    return grpc_call_queued(call) > LIMIT_STREAM_QUEUE || grpc_call_crowded(call);
}

static void end_stream(void *call, int status, const char *text)
{
    *(struct fanout_stream **)grpc_call_state(call) = NULL;
    grpc_call_finish(call, status, text);
}

static void on_cancel(struct grpc_call *c)
{
    struct fanout_stream **stream = grpc_call_state(c);

    fanout_stream_free(take_ptr(stream));
}

static void on_request(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw)
{
    struct fanout_stream **stream = grpc_call_state(c);
    struct proxy *p = grpc_call_app(c);
    ProtobufCMessage *moved;
    int r = proxy_enter(p, msg->descriptor, raw, &moved);

    if (r < 0) {
        on_cancel(c);
        grpc_call_fail(c, r);
        return;
    }
    if (!*stream) {
        cleanup_buf struct buf credentials = {.max = SIZE_MAX};
        proxy_credentials(c, &credentials);
        *stream = fanout_stream_new(p->fanout, buf_slice(&credentials), c);
    }
    fanout_stream_request(*stream, (const void *)moved);
}

/* The client may close its half and go on listening. */
static void on_half_close(struct grpc_call *c)
{
}

static void on_writable(struct grpc_call *c)
{
    struct fanout_stream **stream = grpc_call_state(c);

    if (*stream)
        fanout_stream_writable(*stream);
}

void proxy_watch_add(struct proxy *p)
{
    static const struct fanout_ops ops = {send_answer, is_slow,      end_stream,
                                          open_feed,   ask_progress, close_feed};
    static const struct grpc_method rows[] = {{.path = PROXY_WATCH_PATH,
                                               .request = &etcdserverpb__watch_request__descriptor,
                                               .client_streaming = true,
                                               .server_streaming = true,
                                               .state_size = sizeof(struct fanout_stream *),
                                               .on_message = on_request,
                                               .on_half_close = on_half_close,
                                               .on_cancel = on_cancel,
                                               .on_writable = on_writable},
                                              {.path = NULL}};
    struct rng rng;

    rng_seed_os(&rng);
    p->fanout = fanout_new(&(struct fanout_conf){.ops = &ops,
                                                 .ctx = p,
                                                 .fragment_bytes = p->conf.request_max,
                                                 .seed = {rng_u64(&rng), rng_u64(&rng)}});
    grpc_methods_add(p->methods, rows);
}
