/*
 * Calls, the connections that are kept for them, and time.
 */
#include "http-client/http_client_internal.h"

#include <signal.h>

#define SWEEP_MS   100
#define IDLE_MS    30000
#define CONNECT_MS 5000
#define SEND_MS    30000
#define HEAD_MS    30000
#define PLAIN_MAX  (1024u * 1024) /* what one read can decrypt to, and far more */
#define ASK_MAX    (LIMIT_REQUEST_LINE + LIMIT_HEADER_BYTES)

static void on_soon(uv_timer_t *timer);

static void adopt(struct http_client *c, uv_handle_t *h)
{
    h->data = c;
    uv_unref(h); /* connections keep the loop going */
    c->nhandles++;
}

struct http_client *client_alloc(const struct http_client_conf *conf)
{
    struct http_client *c = xcalloc(1, sizeof *c);

    c->conf = *conf;
    if (!c->conf.idle_max)
        c->conf.idle_max = HTTP_CLIENT_IDLE;
    if (!c->conf.idle_ms)
        c->conf.idle_ms = IDLE_MS;
    list_init(&c->starting);
    list_init(&c->conns);
    list_init(&c->idle);
    buf_init(&c->plain, PLAIN_MAX);
    uv_timer_init(conf->loop, &c->soon);
    uv_timer_init(conf->loop, &c->sweep);
    adopt(c, (uv_handle_t *)&c->soon);
    adopt(c, (uv_handle_t *)&c->sweep);
    uv_ref((uv_handle_t *)&c->soon); /* runs only while somebody waits for it */
    return c;
}

struct http_client *http_client_new(const struct http_client_conf *conf)
{
    signal(SIGPIPE, SIG_IGN); /* libuv writes without MSG_NOSIGNAL */
    return client_alloc(conf);
}

void http_client_free(struct http_client *c)
{
    if (!c)
        return;
    assert(c->stopping && !c->nhandles && list_empty(&c->conns));
    buf_deinit(&c->plain);
    free(c);
}

/* --- calls --- */

/* The request as it goes on the wire; false: too long, or with a byte that no field may have. */
static bool render(struct http_call *call, const struct http_ask *ask)
{
    struct slice host = call->to.authority, target = call->to.target;
    struct buf *b = &call->request;
    uint64_t length = ask->body.n + ask->file_bytes;

    buf_init(b, ASK_MAX + target.n); /* How long a target may be is for the server to say. */
    int r = buf_printf(b, "%s %.*s HTTP/1.1\r\nHost: %.*s\r\n", ask->method, (int)target.n,
                       (const char *)target.p, (int)host.n, (const char *)host.p);
    for (size_t i = 0; r == 0 && i < ask->nheaders; i++) {
        struct slice name = ask->headers[i].name, value = ask->headers[i].value;
        if (memchr(value.p ? value.p : (const uint8_t *)"", '\n', value.n))
            return false;
        r = buf_printf(b, "%.*s: %.*s\r\n", (int)name.n, (const char *)name.p, (int)value.n,
                       value.p ? (const char *)value.p : "");
    }
    bool has_body = length || strcmp(ask->method, "POST") == 0 || strcmp(ask->method, "PUT") == 0;
    if (r == 0 && has_body)
        r = buf_printf(b, "Content-Length: %" PRIu64 "\r\n", length);
    if (r == 0)
        r = buf_append_str(b, "\r\n");
    b->max = MAX(b->n + ask->body.n, (size_t)1); /* the caller's, who knows how large it is */
    return r == 0 && buf_append_slice(b, ask->body) == 0;
}

static struct http_call *call_new(struct http_client *c, const struct http_ask *ask)
{
    struct http_call *call = xcalloc(1, sizeof *call);

    assert(!c->stopping);
    call->client = c;
    call->ask = *ask;
    call->ask.connect_ms = ask->connect_ms ? ask->connect_ms : CONNECT_MS;
    call->ask.send_ms = ask->send_ms ? ask->send_ms : SEND_MS;
    call->ask.head_ms = ask->head_ms ? ask->head_ms : HEAD_MS;
    call->ask.silence_ms = ask->silence_ms ? ask->silence_ms : UINT32_MAX;
    call->method = xstrdup(ask->method);
    call->file = ask->file_bytes ? ask->file : -1;
    call->file_bytes = ask->file_bytes;
    return call;
}

struct http_call *http_client_ask(struct http_client *c, const struct http_ask *ask)
{
    struct http_call *call = call_new(c, ask);

    call->is_unix = unix_url_is(ask->url);
    call->url = call->is_unix ? xasprintf("http%s", ask->url + strlen("unix")) : xstrdup(ask->url);
    if (http_url_parse(call->url, &call->to) < 0 || !render(call, ask))
        call->to.port = 0;
    list_add_tail(&c->starting, &call->node);
    uv_timer_start(&c->soon, on_soon, 0, 0);
    return call;
}

static bool has_blank_or_control(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] <= ' ')
            return true;
    return false;
}

int client_ask_on_socket(struct http_client *c, const struct http_ask *ask,
                         const struct http_url *to, int fd)
{
    struct http_call *call = call_new(c, ask);

    list_init(&call->node);
    call->to = *to;
    if (has_blank_or_control(to->authority) || has_blank_or_control(to->target) ||
        !render(call, ask)) {
        client_call_free(call);
        return -EINVAL;
    }
    call->to.authority = call->to.target = SLICE_EMPTY; /* They were the caller's. */
    call->again = true; /* Only the caller can make another connection. */
    if (fd >= 0)
        http_conn_adopt(call, fd);
    else
        http_conn_use(container_of(c->idle.next, struct http_conn, idle), call);
    return 0;
}

void *http_call_user(const struct http_call *c)
{
    return c->ask.user;
}

bool http_call_reached_server(const struct http_call *c)
{
    return c->reached;
}

bool http_call_failed_handshake(const struct http_call *c)
{
    return c->in_handshake;
}

void client_call_free(struct http_call *call)
{
    list_del(&call->node);
    if (call->file >= 0)
        close(call->file);
    buf_deinit(&call->request);
    free(call->method);
    free(call->url);
    free(call);
}

void http_call_cancel(struct http_call *call)
{
    struct http_conn *conn = call->conn;

    client_call_free(call);
    if (conn) {
        conn->call = NULL;
        http_conn_close(conn);
    }
}

/* --- connections that are kept --- */

static void keep(struct http_conn *c)
{
    struct http_client *client = c->client;

    c->since_ns = client_time_ns(client);
    list_add_head(&client->idle, &c->idle);
    if (client->nidle++ < client->conf.idle_max)
        return;
    http_conn_close(container_of(client->idle.prev, struct http_conn, idle));
}

static void begin(struct http_call *call)
{
    list_del(&call->node);
    list_for_each (it, &call->client->idle) {
        struct http_conn *c = container_of(it, struct http_conn, idle);
        if (call->again || c->port != call->to.port || c->is_tls != call->to.tls ||
            c->is_unix != call->is_unix || strcmp(c->host, call->to.host) != 0)
            continue;
        http_conn_use(c, call);
        return;
    }
    http_conn_open(call);
}

static void refuse(struct http_call *call, const char *why)
{
    if (call->ask.on_done)
        call->ask.on_done(call, ERR_USAGE, why);
    client_call_free(call);
}

static void on_sweep(uv_timer_t *timer);

static void on_soon(uv_timer_t *timer)
{
    struct http_client *c = timer->data;
    size_t n = 0;

    list_for_each (it, &c->starting)
        n++;
    for (; n && !list_empty(&c->starting); n--) { /* a callback may cancel and begin others */
        struct http_call *call = list_first(&c->starting, struct http_call, node);
        list_del(&call->node);
        if (!call->to.port)
            refuse(call, "not a request that can be sent: a malformed URL, or fields too long");
        else if (call->to.tls && !c->conf.tls)
            refuse(call, "https:// needs certificates to trust, and none are set");
        else
            begin(call);
    }
    if (!uv_is_active((uv_handle_t *)&c->sweep) && !c->stopping)
        uv_timer_start(&c->sweep, on_sweep, SWEEP_MS, SWEEP_MS);
}

/* A kept connection may end in the moment we take it. What changes nothing is then asked again, on
 * a new one (RFC 9110, 9.2.2). */
static bool may_repeat(const struct http_conn *c)
{
    static const char *const safe[] = {"GET", "HEAD", "OPTIONS"};
    const struct http_call *call = c->call;

    for (size_t i = 0; i < ARRAY_LEN(safe); i++)
        if (strcmp(call->method, safe[i]) == 0)
            return c->used && !call->again && !call->answered && !call->file_bytes;
    return false;
}

static bool is_open(const struct http_conn *c)
{
    return c->state == CLIENT_OPEN && (!c->tls || tls_conn_ready(c->tls));
}

void client_call_done(struct http_conn *c, int r, const char *why, bool spent)
{
    struct http_call *call = c->call;

    call->reached |= is_open(c);
    call->in_handshake = c->state == CLIENT_OPEN && !is_open(c);
    if (r < 0 && may_repeat(c)) {
        c->call = NULL;
        http_conn_close(c);
        call->again = true;
        http_conn_open(call);
        return;
    }
    c->call = NULL;
    call->conn = NULL;
    if (r < 0 || spent)
        http_conn_close(c);
    else
        keep(c);
    if (call->ask.on_done)
        call->ask.on_done(call, r, why);
    client_call_free(call);
}

/* --- time --- */

static void tick(struct http_conn *c)
{
    uint64_t ms = (client_time_ns(c->client) - c->since_ns) / NS_PER_MS;
    const struct http_call *call = c->call;
    char why[64];

    if (!call) {
        if (ms > c->client->conf.idle_ms)
            http_conn_close(c);
        return;
    }
    bool open = is_open(c);
    bool sending = c->writing.n || c->file_left;
    const struct http_ask *ask = &call->ask;
    const char *what = "nothing more came";
    uint32_t max = ask->silence_ms;
    if (!open && c->state == CLIENT_OPEN)
        what = "no connection", max = MAX(ask->connect_ms, ask->handshake_ms);
    else if (!open)
        what = "no connection", max = ask->connect_ms;
    else if (!call->answered && sending)
        what = "the server took nothing", max = ask->send_ms;
    else if (!call->answered)
        what = "no answer", max = ask->head_ms;
    if (ms <= max)
        return;
    snprintf(why, sizeof why, "%s within %u ms", what, max);
    client_call_done(c, ERR_DEADLINE, why, true);
}

/* While the socket takes bytes, we do not wait for an answer. */
static void note_progress(struct http_conn *c)
{
    size_t left = c->writing.n ? uv_stream_get_write_queue_size((uv_stream_t *)&c->tcp) : 0;

    if (left != c->write_left)
        c->since_ns = client_time_ns(c->client);
    c->write_left = left;
}

static void on_sweep(uv_timer_t *timer)
{
    struct http_client *c = timer->data;
    size_t n = 0;

    list_for_each (it, &c->conns)
        n++;
    for (; n; n--) { /* those that a callback closes stay in the list until later */
        struct http_conn *conn = list_first(&c->conns, struct http_conn, node);
        list_del(&conn->node);
        list_add_tail(&c->conns, &conn->node);
        if (conn->state == CLIENT_CLOSED)
            continue;
        if (conn->state == CLIENT_OPEN)
            note_progress(conn);
        tick(conn);
    }
    if (list_empty(&c->conns))
        uv_timer_stop(&c->sweep);
}

/* --- the end --- */

static void on_own_closed(uv_handle_t *h)
{
    struct http_client *c = h->data;

    c->nhandles--;
    client_check_stopped(c);
}

void client_check_stopped(struct http_client *c)
{
    if (!c->stopping || !list_empty(&c->conns) || c->nhandles || !c->stopped)
        return;
    void (*done)(void *ctx) = take_ptr(&c->stopped);
    done(c->stopped_ctx);
}

void http_client_stop(struct http_client *c, void (*done)(void *ctx), void *ctx)
{
    assert(!c->stopping && done);
    c->stopping = true;
    c->stopped = done;
    c->stopped_ctx = ctx;
    list_for_each (it, &c->starting)
        client_call_free(container_of(it, struct http_call, node));
    list_for_each (it, &c->conns) {
        struct http_conn *conn = container_of(it, struct http_conn, node);
        if (conn->call)
            http_call_cancel(conn->call);
        else
            http_conn_close(conn);
    }
    uv_close((uv_handle_t *)&c->soon, on_own_closed);
    uv_close((uv_handle_t *)&c->sweep, on_own_closed);
}
