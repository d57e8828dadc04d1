#include "io/grpc_link.h"

#include "base/clock.h"
#include "io/lookup.h"
#include "io/tls_validity.h"

#define DIAL_NS     (2 * NS_PER_S) /* from connecting to the server's first frame: etcdctl's */
#define DRAIN_NS    (2 * NS_PER_S) /* for the calls of a connection that takes no new ones */
#define PAUSE_MS    200            /* after each round, so that nothing spins */
#define TICK_MS     500
#define KEEPALIVE_S 30 /* TCP's own, for connections without pings */
#define READ_BYTES  (64u * 1024)
/* On an overloaded machine every handshake can take longer than DIAL_NS. So the limit doubles after
 * each round in which one has timed out, up to this value. A frozen server costs that much. */
#define DIAL_MAX_NS (4 * DIAL_NS)

struct link_conn {
    struct grpc_link *link;
    struct list node;
    const struct grpc_endpoint *to;
    struct lookup *lookup;
    uv_connect_t connect;
    uv_write_t write;
    uv_tcp_t tcp;
    bool more_addresses; /* its host has some that were not tried */
    bool ready, closed;  /* ready: the server has spoken */
    uint64_t until_ns;   /* while it dials or drains; else UINT64_MAX */
    struct tls_conn *tls;
    struct grpc_client *grpc;
    struct buf writing; /* n > 0: a write is under way */
    char why[256];      /* it was closed */
};

struct grpc_link {
    struct grpc_link_conf conf;
    struct list conns;         /* the present one, and those that drain or close */
    struct link_conn *present; /* NULL between two */
    size_t at, address;        /* which endpoint, and which of its addresses */
    uint64_t tls_failed_ns;    /* 0 once a connection has been ready */
    uint64_t dial_ns;          /* the present limit, from DIAL_NS to DIAL_MAX_NS */
    bool handshake_timed_out;  /* in this round */
    uv_timer_t dial, tick;
    uv_idle_t flush;
    unsigned pending; /* its handles and connections */
    bool closed;
    struct buf plain;
    uint8_t in[READ_BYTES];
};

static void on_dial(uv_timer_t *t);

static uint64_t now_ns(const struct grpc_link *l)
{
    return uv_now(l->conf.loop) * NS_PER_MS;
}

/* --- ends --- */

static void link_release(struct grpc_link *l)
{
    if (--l->pending)
        return;
    if (l->conf.on_closed)
        l->conf.on_closed(l->conf.ctx);
    buf_deinit(&l->plain);
    free(l);
}

static void on_conn_closed(uv_handle_t *h)
{
    struct link_conn *c = h->data;
    struct grpc_link *l = c->link;

    grpc_client_free(take_ptr(&c->grpc), c->why);
    if (!l->closed && (c->ready || !c->more_addresses))
        l->conf.on_change(l->conf.ctx, c->to, c->why);
    list_del(&c->node);
    tls_conn_free(c->tls);
    buf_deinit(&c->writing);
    free(c);
    link_release(l);
}

/* Goes to the next endpoint that is not vacant. Returns whether a new round has begun. */
static bool advance(struct grpc_link *l)
{
    bool new_round = false;

    do {
        l->at = (l->at + 1) % l->conf.nendpoints;
        new_round |= l->at == l->conf.first;
    } while (l->conf.endpoints[l->at].vacant);
    return new_round;
}

/* It takes no more calls, and another is dialled. */
static void retire(struct link_conn *c, const char *why)
{
    struct grpc_link *l = c->link;

    if (!c->why[0])
        snprintf(c->why, sizeof c->why, "%s", why);
    if (l->present != c)
        return;
    l->present = NULL;
    c->until_ns = now_ns(l) + DRAIN_NS;
    l->address = !c->ready && c->more_addresses ? l->address + 1 : 0;
    bool new_round = !l->address && advance(l);
    if (new_round && l->handshake_timed_out) {
        l->dial_ns = MIN(2 * l->dial_ns, DIAL_MAX_NS);
        l->handshake_timed_out = false;
    }
    if (!l->closed)
        uv_timer_start(&l->dial, on_dial, new_round ? PAUSE_MS : 0, 0);
}

static void conn_close(struct link_conn *c, const char *why)
{
    if (c->closed)
        return;
    c->closed = true;
    lookup_cancel(take_ptr(&c->lookup));
    retire(c, why);
    uv_close((uv_handle_t *)&c->tcp, on_conn_closed);
}

/* --- bytes --- */

static void conn_flush(struct link_conn *c);

static void on_written(uv_write_t *req, int status)
{
    struct link_conn *c = req->handle->data;

    buf_shrink(&c->writing, 2 * HTTP2_OUTPUT_HIGH);
    if (status < 0)
        conn_close(c, uv_strerror(status));
    conn_flush(c);
}

static void conn_flush(struct link_conn *c)
{
    if (c->closed || !c->grpc || c->writing.n)
        return;
    grpc_client_flush(c->grpc);
    if (c->closed)
        return;
    struct buf *out = grpc_client_output(c->grpc);
    int r = c->tls && out->n ? tls_conn_write(c->tls, buf_slice(out)) : 0;
    if (c->tls) {
        buf_clear(out);
        out = tls_conn_output(c->tls);
    }
    if (r == 0 && out->n) {
        r = buf_append_slice(&c->writing, buf_slice(out));
        buf_clear(out);
    }
    uv_buf_t bytes = {.base = (char *)c->writing.p, .len = c->writing.n};
    if (r == 0 && bytes.len)
        r = uv_write(&c->write, (uv_stream_t *)&c->tcp, &bytes, 1, on_written);
    if (r < 0)
        conn_close(c, err_text(r));
}

static void on_flush(uv_idle_t *h)
{
    struct grpc_link *l = h->data;

    uv_idle_stop(h);
    list_for_each (it, &l->conns)
        conn_flush(container_of(it, struct link_conn, node));
}

static void flush_soon(void *link)
{
    struct grpc_link *l = link;

    if (!l->closed)
        uv_idle_start(&l->flush, on_flush);
}

static void take_plain(struct link_conn *c, struct slice in)
{
    struct grpc_link *l = c->link;

    if (grpc_client_feed(c->grpc, in, now_ns(l)) < 0 || grpc_client_done(c->grpc)) {
        conn_close(c, c->ready ? "the server has ended the connection"
                               : "the server does not answer in HTTP/2; does it want TLS?");
    } else if (!grpc_client_usable(c->grpc)) {
        retire(c, "the server is going away");
    } else if (!c->ready && l->present == c) {
        c->ready = true;
        l->tls_failed_ns = 0;
        l->dial_ns = DIAL_NS;
        l->handshake_timed_out = false;
        c->until_ns = UINT64_MAX;
        l->conf.on_change(l->conf.ctx, c->to, NULL);
    }
}

static void on_alloc(uv_handle_t *h, size_t wanted, uv_buf_t *ret)
{
    struct link_conn *c = h->data;

    *ret = uv_buf_init((char *)c->link->in, sizeof c->link->in);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *bytes)
{
    struct link_conn *c = s->data;
    struct grpc_link *l = c->link;
    struct err e = {0};

    if (n < 0) {
        conn_close(c, n == UV_EOF ? "the server has closed the connection" : uv_strerror((int)n));
        return;
    }
    struct slice in = slice_of(bytes->base, (size_t)n);
    buf_clear(&l->plain);
    int r = c->tls ? tls_conn_feed(c->tls, in, &l->plain, &e) : 0;
    if (c->tls)
        in = buf_slice(&l->plain);
    if (in.n)
        take_plain(c, in);
    if (r < 0 && !c->ready)
        l->tls_failed_ns = now_ns(l);
    if (r != 0)
        conn_close(c, r < 0 ? e.msg : "the server has closed the connection");
    flush_soon(l);
}

/* --- dialling --- */

static void begin_grpc(struct link_conn *c, int status)
{
    struct grpc_link *l = c->link;
    struct grpc_client_conf conf = l->conf.client;

    if (status == 0 && !c->closed)
        status = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);
    if (status < 0 || c->closed) {
        conn_close(c, uv_strerror(status < 0 ? status : UV_ECANCELED));
        return;
    }
    cleanup_free char *authority =
        xasprintf(strchr(c->to->host, ':') ? "[%s]:%u" : "%s:%u", c->to->host, c->to->port);
    conf.authority = authority;
    conf.tls = c->to->tls;
    uv_tcp_nodelay(&c->tcp, 1);
    uv_tcp_keepalive(&c->tcp, 1, KEEPALIVE_S);
    if (conf.tls)
        c->tls = tls_conn_new(l->conf.tls, l->conf.server_name ?: c->to->host);
    c->grpc = grpc_client_new(&conf, now_ns(l));
    c->until_ns += l->dial_ns - DIAL_NS; /* Only a server that has accepted gets more time. */
    grpc_client_set_output_hook(c->grpc, flush_soon, l);
    conn_flush(c);
}

static void on_connect(uv_connect_t *req, int status)
{
    begin_grpc(req->handle->data, status);
}

static void connect_to_path(struct link_conn *c)
{
    int fd = unix_socket_connect(c->to->path);
    int r = fd < 0 ? fd : uv_tcp_open(&c->tcp, fd);

    if (r < 0 && fd >= 0)
        close(fd);
    c->until_ns = now_ns(c->link) + DIAL_NS;
    begin_grpc(c, r);
}

static void on_lookup(void *ctx, struct addrinfo *found, const char *error)
{
    struct link_conn *c = ctx;
    const struct addrinfo *a = found;

    c->lookup = NULL;
    if (!found) {
        conn_close(c, error);
        return;
    }
    for (size_t i = 0; i < c->link->address && a->ai_next; i++)
        a = a->ai_next;
    c->until_ns = now_ns(c->link) + DIAL_NS;
    c->more_addresses = a->ai_next != NULL;
    const int r = uv_tcp_connect(&c->connect, &c->tcp, a->ai_addr, on_connect);
    if (r < 0)
        conn_close(c, uv_strerror(r));
    uv_freeaddrinfo(found);
}

static void on_dial(uv_timer_t *t)
{
    struct grpc_link *l = t->data;
    const bool begins_round = l->at == l->conf.first && !l->address;

    if (begins_round && tls_awaits_renewal(l->conf.tls, l->tls_failed_ns, now_ns(l))) {
        uv_timer_start(&l->dial, on_dial, TICK_MS, 0);
        return;
    }
    /* The owner may have vacated the endpoint since it was chosen. */
    if (l->conf.endpoints[l->at].vacant) {
        l->address = 0;
        advance(l);
    }
    struct link_conn *c = xcalloc(1, sizeof *c);
    c->link = l;
    c->to = &l->conf.endpoints[l->at];
    c->until_ns = UINT64_MAX;        /* the resolver has its own patience */
    buf_init(&c->writing, SIZE_MAX); /* one flush, which http2 bounds */
    uv_tcp_init(l->conf.loop, &c->tcp);
    c->tcp.data = c;
    list_add_tail(&l->conns, &c->node);
    l->present = c;
    l->pending++;
    if (c->to->path[0])
        connect_to_path(c);
    else
        c->lookup = lookup_start(l->conf.loop, c->to->host, c->to->port, on_lookup, c);
}

static void on_tick(uv_timer_t *t)
{
    struct grpc_link *l = t->data;

    list_for_each (it, &l->conns) {
        struct link_conn *c = container_of(it, struct link_conn, node);
        if (c->ready && !c->closed)
            grpc_client_tick(c->grpc, now_ns(l));
        const bool late = now_ns(l) >= c->until_ns;
        if (late && c == l->present && c->grpc && !c->ready)
            l->handshake_timed_out = true;
        if (late || (c->grpc && grpc_client_done(c->grpc)))
            conn_close(c, "the server does not answer in time");
        conn_flush(c);
    }
}

/* --- the link --- */

struct grpc_link *grpc_link_new(const struct grpc_link_conf *conf)
{
    struct grpc_link *l = xcalloc(1, sizeof *l);

    assert(conf->first < conf->nendpoints);
    l->conf = *conf;
    l->at = conf->first;
    l->dial_ns = DIAL_NS;
    list_init(&l->conns);
    buf_init(&l->plain, SIZE_MAX); /* one read */
    uv_timer_init(conf->loop, &l->dial);
    uv_timer_init(conf->loop, &l->tick);
    uv_idle_init(conf->loop, &l->flush);
    l->dial.data = l->tick.data = l->flush.data = l;
    l->pending = 3;
    uv_timer_start(&l->dial, on_dial, 0, 0);
    uv_timer_start(&l->tick, on_tick, TICK_MS, TICK_MS);
    return l;
}

static void on_handle_closed(uv_handle_t *h)
{
    link_release(h->data);
}

void grpc_link_close(struct grpc_link *l)
{
    if (!l)
        return;
    l->closed = true;
    list_for_each (it, &l->conns)
        conn_close(container_of(it, struct link_conn, node), "transport is closing");
    uv_close((uv_handle_t *)&l->dial, on_handle_closed);
    uv_close((uv_handle_t *)&l->tick, on_handle_closed);
    uv_close((uv_handle_t *)&l->flush, on_handle_closed);
}

struct grpc_client *grpc_link_client(const struct grpc_link *l)
{
    const struct link_conn *c = l->present;

    return c && c->ready && grpc_client_usable(c->grpc) ? c->grpc : NULL;
}

size_t grpc_link_at(const struct grpc_link *l)
{
    return l->at;
}

void grpc_link_move(struct grpc_link *l, const char *why)
{
    if (l->present && l->present->ready)
        retire(l->present, why);
}

void grpc_link_read(struct grpc_link *l, bool on)
{
    if (!l->present || !l->present->ready)
        return;
    uv_stream_t *s = (uv_stream_t *)&l->present->tcp;
    if (on)
        uv_read_start(s, on_alloc, on_read);
    else
        uv_read_stop(s);
}
