#include "io/tcp_proxy.h"

#include <signal.h>

#include "base/log.h"
#include "io/lookup.h"
#include "io/server_internal.h"

#define DIAL_MS     5000 /* for one address: three lost SYNs */
#define KEEPALIVE_S 60   /* for peers that vanish without a word */

struct tcp_proxy {
    const struct tcp_proxy_conf *conf;
    uv_loop_t *loop;
    uv_tcp_t listener;
    struct list pairs;
    size_t npairs, pairs_max;
    size_t next;                              /* endpoint whose turn it is */
    uint8_t penalty[TCP_PROXY_ENDPOINTS_MAX]; /* of the last attempt */
    uint64_t penalty_until_ns[TCP_PROXY_ENDPOINTS_MAX];
    uint64_t probing; /* It has a bit for each endpoint with a probe under way. */
    uint8_t in[READ_BYTES];
};

/* One socket of a pair. */
struct side {
    uv_tcp_t tcp;
    struct pair *pair;
    struct side *other;
    uv_write_t write;
    uv_shutdown_t shutdown;
    uint8_t *unsent; /* of the write under way */
    bool shut;       /* the other's end was passed on to it */
};

struct tcp_proxy_check {
    struct tcp_address to; /* A copy, because the endpoints may change meanwhile. */
};

struct pair {
    struct tcp_proxy *proxy;
    struct list link;
    struct side client, server;
    unsigned holds; /* handles not yet closed, and a check under way */
    bool closing, server_open;
    bool is_probe; /* It has no client, and only renews the penalty of one endpoint. */
    /* Until it is connected. */
    uint64_t tried;    /* a bit for each endpoint */
    uint64_t deferred; /* Likewise. An endpoint is left for a better one only once. */
    size_t endpoint;
    struct lookup *lookup;
    struct addrinfo *addresses, *address; /* of the endpoint; the next to try */
    const char *failure;                  /* of the last one */
    uv_connect_t connect;
    struct tcp_proxy_check check;
    uv_timer_t timer;
};

static uv_stream_t *stream_of(struct side *s)
{
    return (uv_stream_t *)&s->tcp;
}

/* --- the end --- */

static void release(struct pair *c)
{
    if (--c->holds)
        return;
    c->proxy->npairs--;
    uv_freeaddrinfo(c->addresses);
    free(c);
}

static void on_side_closed(uv_handle_t *h)
{
    release(((struct side *)h->data)->pair);
}

static void on_timer_closed(uv_handle_t *h)
{
    release(h->data);
}

static void pair_close(struct pair *c)
{
    if (c->closing)
        return;
    c->closing = true;
    if (c->is_probe)
        c->proxy->probing &= ~(1ULL << c->endpoint);
    lookup_cancel(take_ptr(&c->lookup));
    list_del(&c->link);
    uv_close((uv_handle_t *)&c->timer, on_timer_closed);
    uv_close((uv_handle_t *)&c->client.tcp, on_side_closed);
    if (c->server_open)
        uv_close((uv_handle_t *)&c->server.tcp, on_side_closed);
    c->server_open = false;
}

/* --- bytes --- */

static void start_reading(struct side *s);

static void on_written(uv_write_t *req, int status)
{
    struct side *to = req->handle->data;

    free(take_ptr(&to->unsent));
    if (status < 0)
        pair_close(to->pair);
    else if (!to->pair->closing)
        start_reading(to->other);
}

static int pass_on(struct side *to, uv_buf_t b)
{
    int n = uv_try_write(stream_of(to), &b, 1);

    if (n == (int)b.len || (n < 0 && n != UV_EAGAIN))
        return MIN(n, 0);
    size_t left = b.len - (size_t)MAX(n, 0);
    to->unsent = memcpy(xmalloc(left), b.base + b.len - left, left);
    b = uv_buf_init((char *)to->unsent, (unsigned)left);
    uv_read_stop(stream_of(to->other));
    int r = uv_write(&to->write, stream_of(to), &b, 1, on_written);
    if (r < 0)
        free(take_ptr(&to->unsent));
    return r;
}

static void on_shut(uv_shutdown_t *req, int status)
{
    struct side *s = req->handle->data;

    s->shut = true;
    if (status < 0 || s->other->shut)
        pair_close(s->pair);
}

static void on_alloc(uv_handle_t *h, size_t want, uv_buf_t *ret)
{
    struct side *s = h->data;

    *ret = uv_buf_init((char *)s->pair->proxy->in, READ_BYTES);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *b)
{
    struct side *from = stream->data, *to = from->other;
    int r = (int)n;

    if (n == UV_EOF)
        r = uv_shutdown(&to->shutdown, stream_of(to), on_shut);
    else if (n > 0)
        r = pass_on(to, uv_buf_init(b->base, (unsigned)n));
    if (r < 0)
        pair_close(from->pair);
}

static void start_reading(struct side *s)
{
    if (uv_read_start(stream_of(s), on_alloc, on_read) < 0)
        pair_close(s->pair);
}

/* --- finding an endpoint --- */

static void try_endpoint(struct pair *c);
static void try_address(struct pair *c);

static void side_init(struct pair *c, struct side *s, struct side *other)
{
    *s = (struct side){.pair = c, .other = other};
    uv_tcp_init(c->proxy->loop, &s->tcp);
    s->tcp.data = s;
    uv_tcp_nodelay(&s->tcp, 1);
    uv_tcp_keepalive(&s->tcp, 1, KEEPALIVE_S);
    c->holds++;
}

static void on_attempt_closed(uv_handle_t *h)
{
    struct pair *c = ((struct side *)h->data)->pair;

    if (!c->closing && c->failure)
        try_address(c);
    else if (!c->closing)
        try_endpoint(c);
    release(c);
}

/* With the code 0 the endpoint works, but another may be better. */
static void attempt_failed(struct pair *c, int code)
{
    c->failure = code ? uv_strerror(code) : NULL;
    c->server_open = false;
    uv_timer_stop(&c->timer);
    uv_close((uv_handle_t *)&c->server.tcp, on_attempt_closed);
}

static void on_dial_timeout(uv_timer_t *t)
{
    attempt_failed(t->data, UV_ETIMEDOUT);
}

static bool has_old_penalty(const struct tcp_proxy *p, size_t at)
{
    return p->penalty[at] && p->penalty_until_ns[at] <= uv_now(p->loop) * NS_PER_MS;
}

/* Lower is better. An old penalty ranks between a healthy endpoint and any recent penalty. */
static unsigned rank_of(const struct tcp_proxy *p, size_t at)
{
    return has_old_penalty(p, at) ? 1 : 2U * p->penalty[at];
}

static void set_penalty(struct tcp_proxy *p, size_t at, uint8_t penalty)
{
    p->penalty[at] = penalty;
    p->penalty_until_ns[at] = uv_now(p->loop) * NS_PER_MS + p->conf->retry_ns;
}

/* Finds the endpoint with the lowest rank that c has not tried, and of several the next in turn. */
static bool find_best(const struct pair *c, size_t *ret)
{
    const struct tcp_proxy *p = c->proxy;
    bool found = false;

    for (size_t i = 0; i < p->conf->nendpoints; i++) {
        const size_t at = (p->next + i) % p->conf->nendpoints;
        if (c->tried >> at & 1 || (found && rank_of(p, at) >= rank_of(p, *ret)))
            continue;
        *ret = at;
        found = true;
    }
    return found;
}

static void use_or_defer(struct pair *c, uint8_t penalty)
{
    const uint64_t bit = 1ULL << c->endpoint;
    size_t other = 0;

    set_penalty(c->proxy, c->endpoint, penalty);
    if (c->is_probe) {
        pair_close(c);
        return;
    }
    if (!(c->deferred & bit) && find_best(c, &other) &&
        rank_of(c->proxy, other) < rank_of(c->proxy, c->endpoint)) {
        c->deferred |= bit;
        c->tried &= ~bit;
        attempt_failed(c, 0);
        return;
    }
    start_reading(&c->client);
    start_reading(&c->server);
}

void tcp_proxy_checked(struct tcp_proxy_check *check, uint8_t penalty)
{
    struct pair *c = container_of(check, struct pair, check);

    if (!c->closing && penalty == TCP_PROXY_UNUSABLE)
        attempt_failed(c, UV_EPROTO);
    else if (!c->closing)
        use_or_defer(c, penalty);
    release(c);
}

static int limit_silence(uv_tcp_t *tcp, unsigned seconds)
{
    const unsigned ms = seconds * 1000;
    int fd = -1;
    /* Keepalives begin well before the limit, or a single lost one would end the connection. */
    const int r =
        uv_fileno((uv_handle_t *)tcp, &fd) ?: uv_tcp_keepalive(tcp, 1, MAX(seconds / 2, 1U));

    return r ?: setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms, sizeof ms) < 0 ? -errno : 0;
}

static void on_connected(uv_connect_t *req, int status)
{
    struct pair *c = container_of(req, struct pair, connect);
    const struct tcp_proxy_conf *conf = c->proxy->conf;

    if (!c->server_open)
        return;
    if (status == 0 && conf->silence_s)
        status = limit_silence(&c->server.tcp, conf->silence_s);
    if (status < 0) {
        attempt_failed(c, status);
        return;
    }
    uv_timer_stop(&c->timer);
    c->holds++;
    if (conf->check)
        conf->check(conf->check_ctx, c->check.to.host, &c->check);
    else
        tcp_proxy_checked(&c->check, 0);
}

static void endpoint_failed(struct pair *c)
{
    struct tcp_proxy *p = c->proxy;
    const struct tcp_address *a = &p->conf->endpoints[c->endpoint];

    if (p->penalty[c->endpoint] != TCP_PROXY_UNUSABLE)
        log_warn("tcpproxy", "an endpoint cannot be reached", LOG_STR("host", a->host),
                 LOG_U64("port", a->port), LOG_STR("error", c->failure));
    set_penalty(p, c->endpoint, TCP_PROXY_UNUSABLE);
    try_endpoint(c);
}

static void try_address(struct pair *c)
{
    const struct addrinfo *a = c->address;

    if (!a) {
        endpoint_failed(c);
        return;
    }
    c->address = a->ai_next;
    side_init(c, &c->server, &c->client);
    c->server_open = true;
    uv_timer_start(&c->timer, on_dial_timeout, c->proxy->conf->dial_ms ?: DIAL_MS, 0);
    int r = uv_tcp_connect(&c->connect, &c->server.tcp, a->ai_addr, on_connected);
    if (r < 0)
        attempt_failed(c, r);
}

static void on_looked_up(void *ctx, struct addrinfo *found, const char *error)
{
    struct pair *c = ctx;

    c->lookup = NULL;
    uv_freeaddrinfo(c->addresses);
    c->addresses = c->address = found;
    c->failure = error;
    try_address(c);
}

static void try_endpoint(struct pair *c)
{
    if (!find_best(c, &c->endpoint)) {
        pair_close(c);
        return;
    }
    c->tried |= 1ULL << c->endpoint;
    if (!c->is_probe)
        c->proxy->next = c->endpoint + 1;
    const struct tcp_address *a = &c->proxy->conf->endpoints[c->endpoint];
    c->check.to = *a;
    c->lookup = lookup_start(c->proxy->loop, a->host, a->port, on_looked_up, c);
}

/* --- listening --- */

static struct pair *pair_new(struct tcp_proxy *p)
{
    struct pair *c = xcalloc(1, sizeof *c);

    c->proxy = p;
    list_add_tail(&p->pairs, &c->link);
    uv_timer_init(p->loop, &c->timer);
    c->timer.data = c;
    c->holds = 1;
    side_init(c, &c->client, &c->server);
    p->npairs++;
    return c;
}

/* A client that tried these endpoints itself would have to wait for one that is still silent. */
static void probe_old_penalties(struct tcp_proxy *p, uint64_t except)
{
    for (size_t at = 0; at < p->conf->nendpoints; at++) {
        const uint64_t bit = 1ULL << at;
        if ((p->probing | except) & bit || !has_old_penalty(p, at))
            continue;
        struct pair *c = pair_new(p);
        c->is_probe = true;
        c->tried = ~bit;
        p->probing |= bit;
        try_endpoint(c);
    }
}

static void on_connection(uv_stream_t *listener, int status)
{
    struct tcp_proxy *p = listener->data;

    if (status < 0)
        return;
    struct pair *c = pair_new(p);
    if (uv_accept(listener, stream_of(&c->client)) < 0 || p->npairs > p->pairs_max) {
        pair_close(c);
        return;
    }
    try_endpoint(c);
    probe_old_penalties(p, c->tried);
}

int tcp_proxy_start(uv_loop_t *loop, const struct tcp_proxy_conf *conf, struct tcp_proxy **ret,
                    struct err *e)
{
    struct tcp_proxy *p = *ret = xcalloc(1, sizeof *p);

    assert(conf->nendpoints > 0 && conf->nendpoints <= TCP_PROXY_ENDPOINTS_MAX);
    (void)signal(SIGPIPE, SIG_IGN);
    p->conf = conf;
    p->loop = loop;
    p->pairs_max = conf->connections_max ?: crowd_limit(2 * LIMIT_CONNECTIONS) / 2;
    list_init(&p->pairs);
    uv_tcp_init(loop, &p->listener);
    p->listener.data = p;
    return server_listen_on(&p->listener, conf->listen.host, conf->listen.port, on_connection, e);
}

void tcp_proxy_stop(struct tcp_proxy *p)
{
    uv_close((uv_handle_t *)&p->listener, NULL);
    while (!list_empty(&p->pairs))
        pair_close(list_first(&p->pairs, struct pair, link));
}

void tcp_proxy_free(struct tcp_proxy *p)
{
    assert(!p || p->npairs == 0);
    free(p);
}
