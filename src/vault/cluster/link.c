#include "vault/cluster/link.h"

#include <stdatomic.h>

#include "base/log.h"
#include "crypto/digest.h"
#include "http-client/http_client.h"
#include "io/server.h"
#include "io/tls.h"

#define ROUTES_MAX 8
/* The connect timeout is short, because nodes are near each other and a caller has others to
 * try. */
#define CONNECT_MS     2000
#define CLOSE_GRACE_MS 2000 /* Running requests get this long to finish when the link closes. */
#define POLL_MS        250  /* The link checks for changed keys at this interval. */
#define REOPEN_MS      5000 /* The delay before the next try after a failure to listen. */
/* Many idle connections are kept, because each forwarded request needs a connection, and a
 * handshake costs far more than keeping one. */
#define IDLE_CONNECTIONS 256

static_assert(TLS_SHARED_KEY_BYTES == BARRIER_KEY_BYTES, "the cluster key is the secret of TLS");

/* The listener and the connections under one set of keys. After a change of the keys, the old one
 * lets its requests end beside the new. */
struct endpoint {
    struct list node;
    struct link *link;
    struct link_keys keys;
    uint8_t key_hash[SHA256_BYTES];
    struct tls_context *server_tls, *client_tls;
    struct io_server *server;
    struct http_client *client;
    struct list calls;
    uint64_t cancel_ms; /* While the endpoint closes, the time at which its calls are canceled. */
    bool client_stopping;
    unsigned parts; /* How many of its server and client have not stopped yet. */
};

/* A request from another thread. Its body follows this struct in memory. */
struct posted {
    struct posted *next;
    struct link_request request;
    char cluster_addr[CLUSTER_ADDRESS_MAX + 1];
};

struct link {
    uv_loop_t *loop;
    const struct link_address *addresses;
    size_t naddresses;
    int reserved[LINK_ADDRESSES_MAX]; /* Descriptors that keep the ports until the first use. */
    struct link_route routes[ROUTES_MAX];
    size_t nroutes;
    struct vault *vault;
    uv_async_t wake;
    uv_timer_t poll;
    enum link_hold hold;
    struct endpoint *open; /* The current endpoint, or NULL while the link is closed. */
    struct list closing;
    uint64_t reopen_ms;
    struct posted *_Atomic posted; /* The requests from other threads, newest first. */

    void (*stopped)(void *ctx); /* The callback that was given to link_stop. */
    void *stopped_ctx;
    unsigned closing_handles;
};

struct link_call {
    struct list node;
    struct http_call *call;
    void (*done)(void *ctx, const struct link_response *response);
    void *ctx;
    int status;
    struct http_header *headers; /* The headers' text follows this array in the same allocation. */
    size_t nheaders;
    struct buf body;
};

/*
 * Requests to other nodes.
 */

static void call_free(struct link_call *c)
{
    list_del(&c->node);
    buf_deinit(&c->body);
    free(c->headers);
    free(c);
}

static void call_end(struct link_call *c, int status, const char *why, bool reached)
{
    const struct link_response response = {status,     why,         reached,
                                           c->headers, c->nheaders, buf_slice(&c->body)};

    list_del(&c->node);
    c->done(c->ctx, &response);
    call_free(c);
}

static void on_head(struct http_call *call, const struct http1_answer *a)
{
    struct link_call *c = http_call_user(call);
    size_t bytes = http_headers_bytes(a->headers, a->nheaders);

    c->status = a->status;
    c->headers = xmalloc(a->nheaders * sizeof *c->headers + bytes + 1);
    struct http_room room = {(uint8_t *)(c->headers + a->nheaders), bytes};
    for (; c->nheaders < a->nheaders; c->nheaders++)
        c->headers[c->nheaders] = http_room_keep(&room, a->headers[c->nheaders]);
}

static void on_piece(struct http_call *call, struct slice piece)
{
    struct link_call *c = http_call_user(call);

    if (buf_append_slice(&c->body, piece) == 0)
        return;
    http_call_cancel(call);
    call_end(c, ERR_LIMIT, "the response is too large", true);
}

static void on_done(struct http_call *call, int r, const char *why)
{
    struct link_call *c = http_call_user(call);

    call_end(c, r < 0 ? r : c->status, why, http_call_reached_server(call));
}

struct link_call *link_send(struct link *l, const struct link_request *request)
{
    if (!l->open) {
        if (request->file_bytes)
            close(request->file);
        return NULL;
    }
    cleanup_free char *url = xasprintf("%s%s", request->cluster_addr, request->path);
    struct link_call *c = xcalloc(1, sizeof *c);
    const struct http_ask ask = {.method = "POST",
                                 .url = url,
                                 .body = request->body,
                                 .file = request->file,
                                 .file_bytes = request->file_bytes,
                                 .connect_ms = MIN(request->timeout_ms, (uint32_t)CONNECT_MS),
                                 .handshake_ms =
                                     request->waits_for_handshake ? request->timeout_ms : 0,
                                 .send_ms = request->timeout_ms,
                                 .head_ms = request->timeout_ms,
                                 .silence_ms = request->timeout_ms,
                                 .on_head = on_head,
                                 .on_piece = on_piece,
                                 .on_done = on_done,
                                 .user = c};

    c->done = request->done;
    c->ctx = request->ctx;
    buf_init(&c->body, REQUEST_ARENA_BYTES);
    list_add_tail(&l->open->calls, &c->node);
    c->call = http_client_ask(l->open->client, &ask);
    return c;
}

void link_post(struct link *l, const struct link_request *request)
{
    struct posted *p = xmalloc(sizeof *p + request->body.n);

    assert(!request->file_bytes && request->body.n);
    (void)snprintf(p->cluster_addr, sizeof p->cluster_addr, "%s", request->cluster_addr);
    p->request = *request;
    p->request.cluster_addr = p->cluster_addr;
    p->request.body = slice_of(memcpy(p + 1, request->body.p, request->body.n), request->body.n);
    p->next = l->posted;
    while (!atomic_compare_exchange_weak(&l->posted, &p->next, p))
        continue;
    link_wake(l);
}

static void send_posted(struct link *l)
{
    static const struct link_response closed = {ERR_CANCELED, "this node's link is closed"};

    for (struct posted *p = atomic_exchange(&l->posted, NULL), *next; p; p = next) {
        next = p->next;
        if (!link_send(l, &p->request))
            p->request.done(p->request.ctx, &closed);
        free(p);
    }
}

void link_cancel(struct link_call *call)
{
    if (!call)
        return;
    http_call_cancel(call->call);
    call_free(call);
}

/*
 * Requests from other nodes.
 */

void link_add_route(struct link *l, struct link_route route)
{
    assert(l->nroutes < ROUTES_MAX);
    l->routes[l->nroutes++] = route;
}

static const struct link_route *find_route(const struct link *l, const struct http_request *head)
{
    for (size_t i = 0; i < l->nroutes; i++)
        if (slice_eq_str(head->path, l->routes[i].path) && slice_eq_str(head->method, "POST"))
            return &l->routes[i];
    return NULL;
}

static void handle(void *ctx, struct http_exchange *x)
{
    const struct link_route *route = find_route(ctx, x->req);

    if (route)
        route->handle(route->ctx, x);
    else
        http_reply(x, 404, NULL, SLICE_EMPTY);
}

static struct http_sink *sink(void *ctx, const struct http_request *head,
                              const struct http_peer *peer, struct http_refusal *ret_no)
{
    const struct link_route *route = find_route(ctx, head);

    return route && route->sink ? route->sink(route->ctx) : NULL;
}

/*
 * Opening and closing.
 */

static void on_part_stopped(void *endpoint)
{
    struct endpoint *p = endpoint;

    if (--p->parts == 0)
        /* The server and client cannot be freed from within their own callbacks, so that is left to
         * the next wake-up. */
        link_wake(p->link);
}

static void endpoint_free(struct endpoint *p)
{
    io_server_free(p->server);
    http_client_free(p->client);
    tls_context_free(p->server_tls);
    tls_context_free(p->client_tls);
    list_del(&p->node);
    free(p);
}

static void begin_closing(struct link *l, bool lets_calls_end)
{
    struct endpoint *p = take_ptr(&l->open);

    p->cancel_ms = uv_now(l->loop) + (lets_calls_end ? CLOSE_GRACE_MS : 0);
    list_add_tail(&l->closing, &p->node);
    io_server_stop(p->server, CLOSE_GRACE_MS, on_part_stopped, p);
}

static void go_on_closing(struct endpoint *p)
{
    while (!list_empty(&p->calls) && uv_now(p->link->loop) >= p->cancel_ms) {
        struct link_call *c = list_first(&p->calls, struct link_call, node);
        http_call_cancel(c->call);
        call_end(c, ERR_CANCELED, "this node has closed its connections", true);
    }
    if (list_empty(&p->calls) && !p->client_stopping) {
        p->client_stopping = true;
        http_client_stop(p->client, on_part_stopped, p);
    }
    if (!p->parts)
        endpoint_free(p);
}

/* Frees the reserved ports. Closing is not enough, since a child process that the seal is just
 * starting has copies of the sockets, so SO_REUSEADDR is set too. */
static void release_ports(struct link *l)
{
    for (size_t i = 0; i < l->naddresses; i++)
        if (l->reserved[i] >= 0) {
            (void)setsockopt(l->reserved[i], SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
            close(take_fd(&l->reserved[i]));
        }
}

static bool secret_of(void *endpoint, uint32_t term, uint8_t ret[TLS_SHARED_KEY_BYTES])
{
    const struct endpoint *p = endpoint;

    return term >= p->keys.oldest && barrier_cluster_key(p->link->vault->barrier, term, ret) == 0;
}

static int open_endpoint(struct link *l, struct link_keys keys, const uint8_t *hash, struct err *e)
{
    const struct io_server_conf server = {.loop = l->loop,
                                          .http = handle,
                                          .sinks = sink,
                                          .http_ctx = l,
                                          .body_max = LINK_BODY_MAX,
                                          .endpoint = "cluster",
                                          .privileged = true,
                                          .wipe = true};
    struct endpoint *p = xcalloc(1, sizeof *p);
    const struct tls_shared_keys secrets = {keys.shown, secret_of, p};

    *p = (struct endpoint){.link = l, .keys = keys, .parts = 2};
    memcpy(p->key_hash, hash, sizeof p->key_hash);
    list_init(&p->node);
    list_init(&p->calls);
    int r = tls_shared_key_context(&secrets, true, &p->server_tls, e);
    if (r == 0)
        r = tls_shared_key_context(&secrets, false, &p->client_tls, e);
    if (r == 0)
        r = io_server_new(&server, &p->server, e);
    if (r < 0) {
        endpoint_free(p);
        return r;
    }
    p->client = http_client_new(&(struct http_client_conf){
        .loop = l->loop, .tls = p->client_tls, .idle_max = IDLE_CONNECTIONS});
    l->open = p;
    release_ports(l);
    for (size_t i = 0; r == 0 && i < l->naddresses; i++)
        r = io_server_listen(p->server, l->addresses[i].host, l->addresses[i].port, p->server_tls,
                             NULL, e);
    if (r < 0)
        begin_closing(l, false);
    return r;
}

/* Loads the link's keys, and a hash of the key in use. The hash reveals a restore that has brought
 * different keys with the same term numbers. */
static int current_keys(const struct link *l, struct link_keys *ret, uint8_t ret_hash[SHA256_BYTES])
{
    uint8_t secret[BARRIER_KEY_BYTES] = {0};
    int r = l->stopped || vault_sealed(l->vault) ? ERR_SEALED : link_keys_load(l->vault, ret);

    if (r == 0)
        r = barrier_cluster_key(l->vault->barrier, ret->shown, secret);
    sha256(slice_of(secret, sizeof secret), ret_hash);
    explicit_bzero(secret, sizeof secret);
    return r;
}

/* Opens, closes or rekeys the link to match the vault's keys. If the keys cannot be read, as when
 * the store is a moment ahead of the barrier, an open link stays as it is. */
static void follow_keys(struct link *l)
{
    uint8_t hash[SHA256_BYTES];
    struct link_keys keys;
    struct err e = {0};
    int r = current_keys(l, &keys, hash);

    /* Running requests may finish, because a removed node seals itself, possibly while it forwards
     * the request for its removal. */
    if (l->open && r == ERR_SEALED && l->hold == LINK_FREE)
        begin_closing(l, !l->stopped);
    if (l->open && r == 0 && l->hold != LINK_KEEP_KEYS) {
        if (keys.oldest == l->open->keys.oldest && !memcmp(hash, l->open->key_hash, sizeof hash))
            l->open->keys = keys;
        else
            begin_closing(l, true);
    }
    if (l->open || r == ERR_SEALED || uv_now(l->loop) < l->reopen_ms)
        return;
    r = r < 0 ? err_say(&e, r, "read " LINK_KEYS_PATH ": %s", err_text(r))
              : open_endpoint(l, keys, hash, &e);
    if (r < 0) {
        log_error("core", "cannot listen for other nodes, and will keep trying",
                  LOG_STR("error", e.msg));
        l->reopen_ms = uv_now(l->loop) + REOPEN_MS;
    } else if (keys.oldest == keys.shown) {
        log_info("core", "listening for other nodes", LOG_U64("oldest_key_term", keys.oldest));
    }
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct link *l = handle->data;

    if (--l->closing_handles == 0)
        l->stopped(l->stopped_ctx);
}

static void update(struct link *l)
{
    follow_keys(l);
    send_posted(l);
    list_for_each (it, &l->closing)
        go_on_closing(container_of(it, struct endpoint, node));
    if (!l->stopped || l->open || !list_empty(&l->closing))
        return;
    l->closing_handles = 2;
    uv_close((uv_handle_t *)&l->wake, on_handle_closed);
    uv_close((uv_handle_t *)&l->poll, on_handle_closed);
}

static void on_wake(uv_async_t *async)
{
    update(async->data);
}

static void on_poll(uv_timer_t *timer)
{
    update(timer->data);
}

struct link_keys link_keys_of(const struct link *l)
{
    return l->open ? l->open->keys : (struct link_keys){0};
}

void link_wake(struct link *l)
{
    uv_async_send(&l->wake);
}

void link_hold(struct link *l, enum link_hold hold)
{
    if (hold < l->hold)
        link_wake(l);
    l->hold = hold;
}

int link_new(uv_loop_t *loop, const struct link_address *addresses, size_t n, struct link **ret,
             struct err *e)
{
    struct link *l = xcalloc(1, sizeof *l);

    assert(n <= LINK_ADDRESSES_MAX);
    l->loop = loop;
    l->addresses = addresses;
    list_init(&l->closing);
    for (; l->naddresses < n; l->naddresses++) {
        const struct link_address *a = &addresses[l->naddresses];
        int fd = io_port_reserve(loop, a->host, a->port, false, e);
        if (fd < 0) {
            link_free(l);
            return err_wrap(e, fd, "the listener's cluster_address, by default its port plus one");
        }
        l->reserved[l->naddresses] = fd;
    }
    *ret = l;
    return 0;
}

void link_start(struct link *l, struct vault *v)
{
    l->vault = v;
    uv_async_init(l->loop, &l->wake, on_wake);
    uv_timer_init(l->loop, &l->poll);
    l->wake.data = l->poll.data = l;
    uv_timer_start(&l->poll, on_poll, POLL_MS, POLL_MS);
    link_wake(l);
}

void link_stop(struct link *l, void (*done)(void *ctx), void *ctx)
{
    l->stopped = done;
    l->stopped_ctx = ctx;
    l->hold = LINK_FREE;
    link_wake(l);
}

void link_free(struct link *l)
{
    if (!l)
        return;
    release_ports(l);
    free(l);
}
