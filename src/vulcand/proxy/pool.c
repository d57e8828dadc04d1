#include "vulcand/proxy/pool.h"

#include <sys/epoll.h>

#include "base/log.h"
#include "vulcand/certs/tls_settings.h"
#include "vulcand/proxy/h1_stream.h"
#include "vulcand/proxy/h2_session.h"
#include "vulcand/proxy/refusals.h"
#include "vulcand/proxy/sockets.h"

struct pool {
    struct proxy *proxy;
    struct upstream *upstream;
    struct resolver resolver;
    struct tls_client *tls; /* the TLS client, created for the first connection */
    struct list idle;       /* HTTP/1 connections, the most recently used first */
    struct list sessions;   /* HTTP/2 connections that may take more requests */
    size_t n_idle, n_connections;
    bool is_retired;
};

enum server_state {
    SERVER_RESOLVING,
    SERVER_DIALING,
    SERVER_HANDSHAKING,
    SERVER_BUSY,
    SERVER_IDLE
};

struct server {
    struct channel channel;
    struct pool *pool;
    enum server_state state;
    /* in_proxy is the link in the proxy's list of all idle connections. */
    struct list in_pool, in_proxy;
    struct list link; /* the link in the list of all connections to servers */
    struct h1_stream h1;
    struct h2_session *h2; /* NULL in HTTP/1 */
    struct resolver_waiter waiter;
    struct dial dial;
    /* the address that is connected or being tried; its family is 0 until it is known */
    struct ip ip;
    size_t first_address, n_tried;
    const char *refusal; /* why `ip` is not allowed as a destination, or NULL */
    uint64_t begin_ns, dial_deadline_ns;
    bool is_single_use, has_made_room;
    struct buffer proxy_header;
    struct destination came_from;
};

static void pool_collect(struct pool *pool)
{
    if (!pool->is_retired || pool->n_connections)
        return;
    pool->upstream->pool = NULL;
    upstream_unref(pool->upstream);
    resolver_deinit(&pool->resolver);
    tls_client_free(pool->tls);
    free(pool);
}

static void leave_lists(struct server *s)
{
    if (s->state == SERVER_IDLE)
        s->pool->n_idle--;
    list_del(&s->in_pool);
    list_del(&s->in_proxy);
}

static void server_free(struct server *s)
{
    struct pool *pool = s->pool;

    leave_lists(s);
    list_del(&s->link);
    list_del(&s->waiter.link);
    dial_cancel(&s->dial);
    h2_session_free(s->h2);
    /* A connection with unsent bytes is reset. After an ordinary close, the kernel would keep the
     * rest of the abandoned request for as long as the server does not read it. */
    channel_close(&s->channel, !s->h2 && channel_unsent(&s->channel) > 0);
    buffer_free(&s->proxy_header);
    free(s);
    pool->n_connections--;
    pool_collect(pool);
}

static bool has_users(const struct server *s)
{
    return s->h2 ? h2_session_users(s->h2) > 0 : s->h1.stream.user != NULL;
}

static void fail_connecting(struct server *s, int error, const char *why)
{
    s->state = SERVER_BUSY;
    list_del(&s->waiter.link);
    dial_cancel(&s->dial);
    channel_fail(&s->channel, error);
    if (s->h2) {
        h2_session_fail(s->h2, error, why);
    } else {
        s->h1.stream.error = error;
        s->h1.stream.refusal.why = why;
    }
}

/* Returns whether connecting to the server might loop back to the listener that the request came
 * from. A listener on the wildcard address receives connections to its port at every address of
 * this machine, and only the broker can find out whether the server's address is one of those. */
static bool may_lead_back(const struct server *s)
{
    return s->came_from.port == s->pool->upstream->server->port &&
           socket_is_wildcard(&s->came_from.ip);
}

/* Asks the broker for the socket, or goes on waiting for it. Returns 0 or an error. */
static int take_socket(struct server *s)
{
    struct proxy *p = s->pool->proxy;
    const struct upstream *u = s->pool->upstream;
    struct task *task = &s->channel.task;
    const struct broker_target target = {u->server->host, s->ip, u->server->port, may_lead_back(s),
                                         u->backend->keep_alive_period.ns ?: PROXY_KEEPALIVE_NS};
    int fd = dialer_connect(&p->dialer, &s->dial, &target, task);

    if ((fd == -EMFILE || fd == -ENFILE) && !s->has_made_room &&
        pressure_make_room(p, SHARE_DESCRIPTORS)) {
        s->has_made_room = true;
        fd = dialer_connect(&p->dialer, &s->dial, &target, task);
    }
    if (fd == -EINPROGRESS && task_is_overdue(task)) {
        dial_cancel(&s->dial);
        return -ETIMEDOUT;
    }
    if (fd == -ELOOP) {
        s->refusal = SOCKET_LOOP_REFUSAL;
        return -EACCES;
    }
    if (fd == -EINPROGRESS)
        return 0;
    return fd < 0 ? fd : channel_open(&s->channel, fd);
}

/* Every connection to a server begins here, for requests and for health checks. */
static int dial(struct server *s)
{
    struct pool *pool = s->pool;
    const struct destination_rules *rules = pool->proxy->options.destinations;
    const struct destination to = {s->ip, pool->upstream->server->port};
    const int is_own = to.port == rules->api.port ? broker_is_own_address(&to.ip) : 0;
    uint64_t now_ns = pool->proxy->scheduler.now_ns, deadline_ns = s->dial_deadline_ns;

    s->refusal = refusals_check(rules, pool->upstream, to.ip, is_own > 0);
    if (!s->refusal && !may_lead_back(s))
        s->refusal = socket_loop_refusal(s->came_from, to);
    if (s->refusal)
        return -EACCES;
    if (is_own < 0)
        return is_own;
    /* Each address that has not been tried yet gets an equal share of the remaining dial
     * timeout. */
    if (deadline_ns != TASK_NEVER && deadline_ns > now_ns)
        deadline_ns = now_ns + (deadline_ns - now_ns) / (pool->resolver.n_addresses - s->n_tried);
    task_set_deadline(&s->channel.task, deadline_ns);
    return take_socket(s);
}

/* Tries the server's addresses in turn. Returns 1 once one has accepted the connection, 0 while an
 * attempt is pending, or the last error. */
static int try_addresses(struct server *s)
{
    struct channel *c = &s->channel;
    struct resolver *resolver = &s->pool->resolver;
    int r = -ENXIO;

    for (;; s->n_tried++) {
        if (c->fd >= 0) {
            if (!(c->task.events & (EPOLLOUT | EPOLLERR | EPOLLHUP)))
                r = task_is_overdue(&c->task) ? -ETIMEDOUT : 0;
            else
                r = c->task.events & (EPOLLERR | EPOLLHUP) ? socket_error(c->fd) : 1;
        } else if (s->dial.state != DIAL_IDLE) {
            r = take_socket(s);
        } else if (s->n_tried < resolver->n_addresses) {
            s->ip = resolver->addresses[(s->first_address + s->n_tried) % resolver->n_addresses];
            const int result = dial(s);

            /* If an allowed address has failed, its error is kept, because it says more than that
             * another address is forbidden. */
            r = s->refusal && r != -ENXIO ? r : result;
        } else {
            return r;
        }
        if (r != 0) {
            resolver_report(resolver, &s->ip, r > 0, c->task.scheduler->now_ns);
            vitals_note(s->pool->proxy, MIN(r, 0));
        }
        if (r >= 0)
            return r;
        channel_close(c, false);
    }
}

static int start_tls(struct server *s)
{
    struct pool *pool = s->pool;
    const struct upstream *u = pool->upstream;
    struct err e;

    if (!pool->tls && tls_client_new(u->backend->tls, u->server->host, &pool->tls, &e) < 0) {
        if (proxy_may_warn(pool->proxy))
            log_warn("proxy", "the TLS settings of a backend cannot be used",
                     LOG_STR("backend", u->backend_id), LOG_STR("error", e.msg));
        return -EINVAL;
    }
    channel_start_tls(&s->channel, tls_client_connection(pool->tls, s->h2 != NULL));
    task_set_timeout(&s->channel.task, u->backend->tls_handshake_timeout.ns ?: POOL_HANDSHAKE_NS);
    return 0;
}

/* Returns 1 when the connection can carry HTTP, 0 before that, or an error. */
static int connect_step(struct server *s)
{
    struct channel *c = &s->channel;
    int r;

    if (s->state == SERVER_RESOLVING) {
        r = resolver_get(&s->pool->resolver, &s->waiter);
        if (r <= 0)
            return r == 0 && task_is_overdue(&c->task) ? -ETIMEDOUT : r;
        if (resolver_await(&s->pool->resolver, &s->waiter,
                           s->begin_ns / 2 + s->dial_deadline_ns / 2))
            return 0;
        s->first_address = (size_t)MAX(resolver_find(&s->pool->resolver, &s->ip), 0);
        s->state = SERVER_DIALING;
    }
    if (s->state == SERVER_DIALING) {
        if ((r = try_addresses(s)) <= 0)
            return r;
        buffer_append(&c->wire, buffer_slice(&s->proxy_header));
        buffer_free(&s->proxy_header);
        if (!s->pool->upstream->server->https)
            return 1;
        if ((r = start_tls(s)) < 0)
            return r;
        s->state = SERVER_HANDSHAKING;
    }
    r = channel_handshake(c, slice_str(s->pool->upstream->backend_id));
    if (r > 0 && s->h2 && !channel_negotiated_h2(c)) {
        c->tls_failure = "the server does not offer HTTP/2";
        return -EPROTO;
    }
    return r == 0 && task_is_overdue(&c->task) ? -ETIMEDOUT : r;
}

static bool may_stay(const struct server *s)
{
    return !s->pool->is_retired && !s->is_single_use &&
           (s->state < SERVER_BUSY || resolver_find(&s->pool->resolver, &s->ip) >= 0);
}

/* Returns how long an idle connection is kept. It is closed before the server's announced timeout,
 * because a POST that races with the server's close cannot be repeated. */
static uint64_t idle_timeout_ns(const struct server *s)
{
    const uint64_t ours_ns = s->pool->upstream->backend->idle_timeout.ns ?: POOL_IDLE_NS;
    const uint64_t theirs_ns = s->h1.idle_timeout_s * NS_PER_S;
    const uint64_t margin_ns = theirs_ns > NS_PER_S ? NS_PER_S : theirs_ns / 2;

    return theirs_ns ? MIN(ours_ns, theirs_ns - margin_ns) : ours_ns;
}

/* Returns whether an idle connection has no input. A server must send nothing between responses, so
 * any input ends the connection. */
static bool is_quiet(struct server *s)
{
    return buffer_len(&s->channel.in) == 0 && channel_read(&s->channel) == 0;
}

static void run_h1(struct server *s)
{
    struct pool *pool = s->pool;
    int64_t idle_max = pool->upstream->backend->max_idle_conns_per_host;

    if (s->h1.stream.user) {
        h1_stream_run(&s->h1);
    } else if (s->state == SERVER_IDLE) {
        if (!may_stay(s) || !is_quiet(s) || task_is_overdue(&s->channel.task))
            server_free(s);
    } else if (h1_stream_is_reusable(&s->h1) && channel_unsent(&s->channel) == 0 && may_stay(s) &&
               pool->n_idle < (idle_max > 0 ? (size_t)idle_max : POOL_IDLE_DEFAULT) &&
               is_quiet(s)) {
        s->state = SERVER_IDLE;
        pool->n_idle++;
        vitals_note(pool->proxy, 0);
        list_add_head(&pool->idle, &s->in_pool);
        list_add_tail(&pool->proxy->idle_servers, &s->in_proxy);
        task_set_timeout(&s->channel.task, idle_timeout_ns(s));
    } else {
        server_free(s);
    }
}

static void run_h2(struct server *s)
{
    struct task *task = &s->channel.task;

    h2_session_run(s->h2);
    if (h2_session_is_spent(s->h2))
        leave_lists(s);
    if (has_users(s)) {
        task_set_deadline(task, TASK_NEVER);
        return;
    }
    task_set_deadline(task, h2_session_active_ns(s->h2) + idle_timeout_ns(s));
    if (h2_session_is_spent(s->h2) || !may_stay(s) || task_is_overdue(task))
        server_free(s);
    else if (list_empty(&s->in_proxy))
        list_add_tail(&s->pool->proxy->idle_servers, &s->in_proxy);
}

static void server_run(struct task *task)
{
    struct server *s = container_of(task, struct server, channel.task);

    if (s->state < SERVER_BUSY) {
        if (!has_users(s)) {
            server_free(s);
            return;
        }
        int r = connect_step(s);
        if (r == 0)
            return;
        s->state = SERVER_BUSY;
        s->h1.stream.is_connecting = r < 0;
        task_set_deadline(task, TASK_NEVER);
        if (r < 0)
            fail_connecting(s, r,
                            r == -ENXIO    ? "the name has no address"
                            : r == -EACCES ? s->refusal
                                           : s->channel.tls_failure);
    }
    if (s->h2)
        run_h2(s);
    else
        run_h1(s);
}

static struct stream *begin_h1(struct server *s, struct task *user)
{
    h1_stream_begin(&s->h1, &s->channel, true, POOL_HEAD_BYTES);
    s->h1.stream.user = user;
    s->h1.stream.is_connecting = s->state < SERVER_BUSY;
    s->h1.stream.is_reused = !s->h1.stream.is_connecting;
    return &s->h1.stream;
}

/* Our own requests, such as health checks, count as one client. */
static unsigned lane_of(const struct proxy *p, const struct peer *peer)
{
    const struct ip client = peer ? share_client(peer->endpoints.source) : (struct ip){0};

    return scheduler_lane_of(&p->scheduler, slice_of(&client, sizeof client));
}

static struct stream *connect_new(struct pool *pool, const struct pool_request *request,
                                  const struct ip *ip, bool is_h2)
{
    const struct model_backend *backend = pool->upstream->backend;
    struct server *s = xcalloc(1, sizeof *s);

    s->pool = pool;
    s->ip = *ip;
    s->is_single_use =
        request->is_last || backend->proxy_protocol || backend->max_idle_conns_per_host < 0;
    pool->n_connections++;
    list_add_tail(&pool->proxy->servers, &s->link);
    channel_init(&s->channel, &pool->proxy->scheduler, server_run);
    s->came_from = request->came_from;
    s->dial.lane = lane_of(pool->proxy, request->peer);
    s->waiter.task = &s->channel.task;
    list_init(&s->waiter.link);
    list_init(&s->in_pool);
    list_init(&s->in_proxy);
    task_set_timeout(&s->channel.task,
                     backend->dial_timeout.ns ?: pool->proxy->options.dial_timeout_ns);
    s->begin_ns = pool->proxy->scheduler.now_ns;
    s->dial_deadline_ns = s->channel.task.deadline_ns;
    task_wake(&s->channel.task);
    if (backend->proxy_protocol)
        s->proxy_header.end =
            proxy_header_write(backend->proxy_protocol == MODEL_PROXY_V1 ? 1 : 2,
                               request->peer ? peer_endpoints(request->peer) : NULL,
                               buffer_reserve(&s->proxy_header, PROXY_HEADER_MAX + 1));
    if (!is_h2)
        return begin_h1(s, request->user);
    s->h2 = h2_session_new(&(struct h2_session_options){&s->channel, POOL_HEAD_BYTES, NULL});
    if (may_stay(s))
        list_add_head(&pool->sessions, &s->in_pool);
    return h2_session_open(s->h2, request->user);
}

static bool leads_to(const struct server *s, const struct ip *ip)
{
    return !ip->family || ip_eq(&s->ip, ip);
}

static struct stream *reuse_h1(struct pool *pool, const struct ip *ip, struct task *user)
{
    list_for_each (it, &pool->idle) {
        struct server *s = container_of(it, struct server, in_pool);
        const bool is_current = may_stay(s) && !task_is_overdue(&s->channel.task);

        if (is_current && !leads_to(s, ip))
            continue;
        leave_lists(s);
        s->state = SERVER_BUSY;
        task_set_deadline(&s->channel.task, TASK_NEVER);
        if (is_current && is_quiet(s))
            return begin_h1(s, user);
        s->h1.stream.error = -ESHUTDOWN;
        task_wake(&s->channel.task);
    }
    return NULL;
}

static struct stream *reuse_h2(struct pool *pool, const struct ip *ip, struct task *user)
{
    list_for_each (it, &pool->sessions) {
        struct server *s = container_of(it, struct server, in_pool);
        struct stream *stream =
            may_stay(s) && leads_to(s, ip) ? h2_session_open(s->h2, user) : NULL;

        if (stream) {
            list_del(&s->in_proxy);
            return stream;
        }
    }
    return NULL;
}

static struct pool *pool_new(struct proxy *p, struct upstream *u)
{
    struct pool *pool = xcalloc(1, sizeof *pool);

    pool->proxy = p;
    pool->upstream = upstream_ref(u);
    pool->is_retired = u->is_retired;
    resolver_init(&pool->resolver, u->server->host);
    list_init(&pool->idle);
    list_init(&pool->sessions);
    return u->pool = pool;
}

struct stream *pool_open(struct proxy *p, struct upstream *u, const struct pool_request *request)
{
    struct pool *pool = u->pool ?: pool_new(p, u);
    bool is_h2 = request->needs_http2 || (u->backend->http2 && !request->needs_http1);
    struct stream *stream = NULL;

    resolver_refresh(&pool->resolver, &p->scheduler);
    const struct ip ip = resolver_pick(&pool->resolver, p->scheduler.now_ns);

    if (!request->needs_new_connection)
        stream = is_h2 ? reuse_h2(pool, &ip, request->user) : reuse_h1(pool, &ip, request->user);
    if (ip.family && stream && stream->is_reused)
        resolver_report(&pool->resolver, &ip, true, p->scheduler.now_ns);
    return stream ?: connect_new(pool, request, &ip, is_h2);
}

struct resolver *pool_resolver(struct proxy *p, struct upstream *u)
{
    struct pool *pool = u->pool ?: pool_new(p, u);

    return &pool->resolver;
}

bool pool_evict(struct proxy *p)
{
    if (list_empty(&p->idle_servers))
        return false;
    server_free(list_first(&p->idle_servers, struct server, in_proxy));
    return true;
}

void pool_close_all(struct proxy *p)
{
    list_for_each (it, &p->servers)
        server_free(container_of(it, struct server, link));
}

void proxy_retire_upstream(struct upstream *u)
{
    struct pool *pool = u->pool;

    if (!pool)
        return;
    list_for_each (it, &pool->idle)
        server_free(container_of(it, struct server, in_pool));
    list_for_each (it, &pool->sessions) {
        struct server *s = container_of(it, struct server, in_pool);

        if (!has_users(s))
            server_free(s);
    }
    pool->is_retired = true;
    pool_collect(pool);
}
