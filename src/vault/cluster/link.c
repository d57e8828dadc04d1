#include "vault/cluster/link.h"

#include "base/log.h"
#include "crypto/digest.h"
#include "crypto/locked.h"
#include "http-client/http_client.h"
#include "io/server.h"
#include "io/tls.h"

#define ROUTES_MAX       4
#define CONNECT_MS       2000 /* Nodes are near each other, and a caller has others to try. */
#define CLOSE_GRACE_MS   500  /* For responses that are on their way out. */
#define REOPEN_MS        5000 /* After a failure to listen. */
#define IDLE_CONNECTIONS 256  /* Each forwarded request has one, and a handshake costs far more. */

static_assert(TLS_SHARED_KEY_BYTES == BARRIER_KEY_BYTES, "the cluster key is the secret of TLS");

enum link_state { LINK_CLOSED, LINK_OPEN, LINK_CLOSING };

struct link {
    uv_loop_t *loop;
    const struct link_address *addresses;
    size_t naddresses;
    int reserved[LINK_ADDRESSES_MAX]; /* Descriptors that keep the ports until the first use. */
    struct link_route routes[ROUTES_MAX];
    size_t nroutes;
    struct vault *vault;
    uv_async_t wake;
    uv_timer_t reopen;
    bool held;

    enum link_state state;
    uint8_t key_hash[SHA256_BYTES];
    struct tls_context *server_tls, *client_tls;
    struct io_server *server;
    struct http_client *client;
    struct list calls;
    unsigned closing; /* The parts or handles that have not reported their end yet. */

    void (*stopped)(void *ctx); /* It is set by link_stop. */
    void *stopped_ctx;
};

struct link_call {
    struct list node;
    struct http_call *call;
    void (*done)(void *ctx, const struct link_response *response);
    void *ctx;
    int status;
    struct http_header *headers; /* Their text follows them in the same allocation. */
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
    if (l->state != LINK_OPEN) {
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
    list_add_tail(&l->calls, &c->node);
    c->call = http_client_ask(l->client, &ask);
    return c;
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

static void update(struct link *l);

static void on_part_closed(void *ctx)
{
    struct link *l = ctx;

    if (--l->closing == 0)
        uv_async_send(&l->wake); /* The parts cannot be freed from within their own callbacks. */
}

static void close_link(struct link *l)
{
    l->state = LINK_CLOSING;
    while (!list_empty(&l->calls)) {
        struct link_call *c = list_first(&l->calls, struct link_call, node);
        http_call_cancel(c->call);
        call_end(c, ERR_CANCELED, "this node was sealed or is stopping", true);
    }
    l->closing = 2;
    http_client_stop(l->client, on_part_closed, l);
    io_server_stop(l->server, CLOSE_GRACE_MS, on_part_closed, l);
}

static void free_parts(struct link *l)
{
    io_server_free(take_ptr(&l->server));
    http_client_free(take_ptr(&l->client));
    tls_context_free(take_ptr(&l->server_tls));
    tls_context_free(take_ptr(&l->client_tls));
    l->state = LINK_CLOSED;
}

static void release_ports(struct link *l)
{
    for (size_t i = 0; i < l->naddresses; i++)
        if (l->reserved[i] >= 0)
            close(take_fd(&l->reserved[i]));
}

static int open_link(struct link *l, const uint8_t *key, struct err *e)
{
    const struct io_server_conf server = {.loop = l->loop,
                                          .http = handle,
                                          .sinks = sink,
                                          .http_ctx = l,
                                          .body_max = LINK_BODY_MAX,
                                          .endpoint = "cluster",
                                          .privileged = true,
                                          .wipe = true};
    int r = tls_shared_key_context(key, true, &l->server_tls, e);

    if (r == 0)
        r = tls_shared_key_context(key, false, &l->client_tls, e);
    if (r == 0)
        r = io_server_new(&server, &l->server, e);
    if (r < 0) {
        free_parts(l);
        return r;
    }
    l->client = http_client_new(&(struct http_client_conf){
        .loop = l->loop, .tls = l->client_tls, .idle_max = IDLE_CONNECTIONS});
    l->state = LINK_OPEN;
    release_ports(l);
    for (const struct link_address *a = l->addresses; r == 0 && a < l->addresses + l->naddresses;
         a++)
        r = io_server_listen(l->server, a->host, a->port, l->server_tls, NULL, e);
    if (r < 0)
        close_link(l);
    return r;
}

static void on_reopen(uv_timer_t *timer)
{
    update(timer->data);
}

static void on_handle_closed(uv_handle_t *handle)
{
    struct link *l = handle->data;

    if (--l->closing == 0)
        l->stopped(l->stopped_ctx);
}

static void finish(struct link *l)
{
    l->closing = 2;
    uv_close((uv_handle_t *)&l->wake, on_handle_closed);
    uv_close((uv_handle_t *)&l->reopen, on_handle_closed);
}

/* A restore may seal the vault and unseal it with other keys between two calls. */
static void update(struct link *l)
{
    cleanup_locked uint8_t *key = locked_alloc(BARRIER_KEY_BYTES);
    uint8_t hash[SHA256_BYTES] = {0};
    struct err e = {0};
    bool wanted = key && !l->stopped && !vault_sealed(l->vault) &&
                  barrier_cluster_key(l->vault->barrier, key) == 0;

    if (wanted)
        sha256(slice_of(key, BARRIER_KEY_BYTES), hash);
    if (l->state == LINK_OPEN && !l->held && memcmp(hash, l->key_hash, sizeof hash) != 0)
        close_link(l);
    else if (l->state == LINK_CLOSING && !l->closing)
        free_parts(l);
    if (l->state == LINK_CLOSED && l->stopped)
        finish(l);
    if (l->state != LINK_CLOSED || !wanted || uv_is_active((uv_handle_t *)&l->reopen))
        return;
    memcpy(l->key_hash, hash, sizeof hash);
    if (open_link(l, key, &e) == 0)
        return;
    log_error("core", "cannot listen for other nodes, and will keep trying",
              LOG_STR("error", e.msg));
    uv_timer_start(&l->reopen, on_reopen, REOPEN_MS, 0);
}

static void on_wake(uv_async_t *async)
{
    update(async->data);
}

void link_wake(struct link *l)
{
    uv_async_send(&l->wake);
}

void link_hold(struct link *l, bool held)
{
    if (l->held && !held)
        link_wake(l);
    l->held = held;
}

int link_new(uv_loop_t *loop, const struct link_address *addresses, size_t n, struct link **ret,
             struct err *e)
{
    struct link *l = xcalloc(1, sizeof *l);

    assert(n <= LINK_ADDRESSES_MAX);
    l->loop = loop;
    l->addresses = addresses;
    list_init(&l->calls);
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
    uv_timer_init(l->loop, &l->reopen);
    l->wake.data = l->reopen.data = l;
    link_wake(l);
}

void link_stop(struct link *l, void (*done)(void *ctx), void *ctx)
{
    l->stopped = done;
    l->stopped_ctx = ctx;
    l->held = false;
    link_wake(l);
}

void link_free(struct link *l)
{
    if (!l)
        return;
    release_ports(l);
    free(l);
}
