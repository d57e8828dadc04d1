/* client: a client's connection from accept to close: PROXY header, TLS, HTTP/1 or HTTP/2. */
#include "base/log.h"
#include "vulcand/proxy/codec/client_hello.h"
#include "vulcand/proxy/h1_stream.h"
#include "vulcand/proxy/h2_session.h"
#include "vulcand/proxy/internal.h"
#include "vulcand/proxy/sockets.h"

/* After our last byte we read on for this long. Closing with unread input would reset the
 * connection, and the client could lose the response (RFC 9112, section 9.6). */
#define LINGER_NS (2 * NS_PER_S)
/* The interval for asking the kernel whether it has sent everything, because no event reports
 * that. */
#define BACKLOG_POLL_NS (250 * NS_PER_MS)
/* Linux keeps the data of a closed socket about this long for a peer that takes none of it. */
#define BACKLOG_PATIENCE_NS (300 * NS_PER_S)
#define H2_PREFACE          SLICE_LIT("PRI * HTTP/2.0\r\n")

enum client_state {
    CLIENT_PROXY_HEADER,
    CLIENT_CHOOSING,
    CLIENT_FIRST_BYTES,
    CLIENT_HANDSHAKE,
    CLIENT_H1_IDLE,
    CLIENT_H1_BUSY,
    CLIENT_H2,
    CLIENT_H2_WARNED, /* The client has been sent a first GOAWAY as a warning. */
    CLIENT_H2_LEAVING,
    CLIENT_CLOSING,
    CLIENT_CLOSED,
    CLIENT_RESET,
};

struct client {
    struct channel channel;
    struct peer peer;
    enum client_state state;
    struct list in_listener, in_proxy;
    bool is_tunnel;
    /* when the connection entered its state, or the client last took part of a finished response */
    uint64_t since_ns;
    /* the smallest send backlog that close_when_sent has found in the kernel, or 0 */
    size_t backlog_bytes;
    uint64_t backlog_ns; /* when backlog_bytes was last set */
    struct h1_stream h1;
    struct h2_session *h2;
    struct request_tls tls;
};

static struct proxy *proxy_of(const struct client *c)
{
    return c->peer.listener->proxy;
}

static uint64_t now_ns(const struct client *c)
{
    return c->channel.task.scheduler->now_ns;
}

static bool is_active(const struct client *c)
{
    return c->h2 ? h2_session_users(c->h2) > 0 : c->h1.stream.user != NULL;
}

/* Stays in the state for timeout_ns from since_ns, and is closed after that. */
static enum client_state wait_for(struct client *c, uint64_t since_ns, uint64_t timeout_ns)
{
    task_set_deadline(&c->channel.task, timeout_ns ? since_ns + timeout_ns : TASK_NEVER);
    return task_is_overdue(&c->channel.task) ? CLIENT_CLOSED : c->state;
}

/* Returns how long a connection without a request stays open. */
static uint64_t idle_timeout_ns(const struct client *c)
{
    return c->peer.listener->grace_ns ?: proxy_of(c)->options.read_timeout_ns;
}

static enum client_state wait_for_input(struct client *c)
{
    int r = channel_read(&c->channel);

    if (r > 0)
        task_wake(&c->channel.task);
    return r < 0 ? CLIENT_CLOSED : r > 0 ? c->state : wait_for(c, c->since_ns, idle_timeout_ns(c));
}

/* As in the original, a listener with PROXY_V1 also serves connections without a header. */
static enum client_state read_proxy_header(struct client *c)
{
    struct slice in = buffer_slice(&c->channel.in);
    bool is_v2 = c->peer.listener->proxy_protocol == MODEL_PROXY_V2;
    struct proxy_header h;
    int r = is_v2 ? proxy_header_read_v2(in, &h) : proxy_header_read(in, &h);

    if (r == 0 && h.n == 0 && is_v2)
        r = proxy_header_read(in, &h);
    if (r > 0)
        return wait_for_input(c);
    if (r < 0 || (h.n == 0 && is_v2)) {
        if (proxy_may_warn(proxy_of(c)))
            log_warn("proxy", "a connection does not begin with a valid PROXY header",
                     LOG_STR("listener", c->peer.listener->id), LOG_STR("from", c->peer.ip));
        return CLIENT_CLOSED;
    }
    if (h.n && !routing_accepts_proxy_header(proxy_of(c)->routing, c->peer.ip)) {
        if (proxy_may_warn(proxy_of(c)))
            log_warn("proxy", "a PROXY header comes from outside -trustedProxies",
                     LOG_STR("listener", c->peer.listener->id), LOG_STR("from", c->peer.ip));
        return CLIENT_CLOSED;
    }
    buffer_drop(&c->channel.in, h.n);
    if (h.endpoints.source.family) {
        c->peer.endpoints = h.endpoints;
        ip_text(&h.endpoints.source, c->peer.ip);
    }
    return CLIENT_CHOOSING;
}

static bool on_h2_request(struct channel *channel, struct stream *stream)
{
    struct client *c = container_of(channel, struct client, channel);

    /* New streams are refused when memory is short, because a few bytes of compressed header fields
     * can expand to a megabyte. */
    if (pressure_is_overdrawn(proxy_of(c)))
        return false;
    exchange_start(&c->peer, stream);
    return true;
}

static enum client_state start_h2(struct client *c)
{
    c->h2 = h2_session_new(
        &(struct h2_session_options){&c->channel, proxy_of(c)->options.max_header_bytes,
                                     on_h2_request, share_client(c->peer.endpoints.source)});
    return CLIENT_H2;
}

static enum client_state start_tunnel(struct client *c, enum model_traffic traffic,
                                      const char *name)
{
    struct proxy *p = proxy_of(c);
    struct slice subject;

    if (c->channel.ssl &&
        certs_check_client(p->certs, c->channel.ssl, slice_str(name), "", &subject) != 0)
        return CLIENT_RESET;
    c->is_tunnel = true;
    h1_stream_begin(&c->h1, &c->channel, false, 0);
    h1_stream_upgrade(&c->h1);
    task_set_deadline(&c->channel.task, TASK_NEVER);
    tunnel_start(&c->peer, &c->h1.stream, traffic, name);
    return CLIENT_H1_BUSY;
}

/* Reads the ClientHello to see whether the connection is passed through. If not, the listener
 * terminates TLS itself, provided that it has TLS settings. */
static enum client_state read_hello(struct client *c)
{
    const bool terminates = c->peer.listener->tls;
    char name[CLIENT_HELLO_NAME_MAX];
    const int r = client_hello_read(buffer_slice(&c->channel.in), name);

    if (r > 0)
        return wait_for_input(c);
    if (r == 0 && (!terminates || tunnel_passes_through(&c->peer, name)))
        return start_tunnel(c, MODEL_TLS, name);
    return terminates ? CLIENT_FIRST_BYTES : CLIENT_CLOSED;
}

static enum client_state choose_protocol(struct client *c)
{
    const struct listener *l = c->peer.listener;

    if (l->traffic == MODEL_TLS || (l->tls && routing_has_passthrough(l->proxy->routing)))
        return read_hello(c);
    return l->traffic == MODEL_TCP && !l->tls ? start_tunnel(c, MODEL_TCP, "") : CLIENT_FIRST_BYTES;
}

/* Returns whether the first line has neither a path nor a version. It is then no HTTP/1 and gets no
 * HTTP/1 response, but counts as an invalid HTTP/2 preface (RFC 9113, section 3.4). */
static bool is_foreign_preface(struct slice in)
{
    const uint8_t *end = memchr(in.p, '\n', in.n);

    return end && in.p[0] >= 'A' && in.p[0] <= 'Z' && !memchr(in.p, '/', (size_t)(end - in.p));
}

static enum client_state read_first_bytes(struct client *c)
{
    struct slice in = buffer_slice(&c->channel.in);
    SSL_CTX *tls = c->peer.listener->tls;

    if (in.n == 0 || (in.n < H2_PREFACE.n && slice_starts(H2_PREFACE, in)))
        return wait_for_input(c);
    if (!tls && is_foreign_preface(in))
        return CLIENT_CLOSING;
    if (!tls)
        return slice_starts(in, H2_PREFACE) ? start_h2(c) : CLIENT_H1_IDLE;
    if (in.p[0] >= 'A' && in.p[0] <= 'Z') {
        buffer_append(&c->channel.out,
                      SLICE_LIT("HTTP/1.0 400 Bad Request\r\n\r\nThis port expects HTTPS.\n"));
        return CLIENT_CLOSING;
    }
    SSL *ssl = SSL_new(tls);

    if (!ssl)
        return CLIENT_CLOSED;
    SSL_set_accept_state(ssl);
    channel_start_tls(&c->channel, ssl);
    return CLIENT_HANDSHAKE;
}

static enum client_state shake_hands(struct client *c)
{
    SSL *ssl = c->channel.ssl;
    const struct ip owner = share_client(c->peer.endpoints.source);
    int r = channel_handshake(&c->channel, slice_of(&owner, sizeof owner));

    if (r == -EPROTO)
        log_info("proxy", "a TLS handshake has failed", LOG_STR("from", c->peer.ip),
                 LOG_STR("error", c->channel.tls_failure));
    if (r <= 0)
        return r < 0 ? CLIENT_CLOSED : wait_for(c, c->since_ns, LIMIT_HANDSHAKE_MS * NS_PER_MS);
    c->tls = (struct request_tls){
        .version = (uint16_t)SSL_version(ssl),
        .cipher = SSL_CIPHER_standard_name(SSL_get_current_cipher(ssl)),
        .server_name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name),
        .is_resumed = SSL_session_reused(ssl),
    };
    c->peer.tls = &c->tls;
    if (c->peer.listener->traffic == MODEL_TCP)
        return start_tunnel(c, MODEL_TCP, c->tls.server_name ?: "");
    return channel_negotiated_h2(&c->channel) ? start_h2(c) : CLIENT_H1_IDLE;
}

/* Sends what is left of a response. Returns whether the client has yet to take some. */
static bool is_still_sending(struct client *c)
{
    if (channel_flush(&c->channel))
        c->since_ns = now_ns(c);
    return channel_unsent(&c->channel) > 0;
}

static enum client_state wait_for_reader(struct client *c)
{
    return wait_for(c, c->since_ns, proxy_of(c)->options.write_timeout_ns) == c->state
               ? c->state
               : CLIENT_RESET;
}

static enum client_state await_h1_request(struct client *c)
{
    struct buffer *in = &c->channel.in;

    if (is_still_sending(c))
        return wait_for_reader(c);
    int r = buffer_len(in) ? 1 : channel_read(&c->channel);
    if (r <= 0)
        return r < 0 ? CLIENT_CLOSED : wait_for(c, c->since_ns, idle_timeout_ns(c));
    /* Old clients send a CRLF after a body, which does not begin a request. */
    if (slice_eq_str(buffer_slice(in), "\r\n")) {
        buffer_free(in);
        task_wake(&c->channel.task);
        return wait_for(c, c->since_ns, idle_timeout_ns(c));
    }
    h1_stream_begin(&c->h1, &c->channel, false, proxy_of(c)->options.max_header_bytes);
    task_set_deadline(&c->channel.task, TASK_NEVER);
    exchange_start(&c->peer, &c->h1.stream);
    return CLIENT_H1_BUSY;
}

static enum client_state serve_h1(struct client *c)
{
    struct h1_stream *h1 = &c->h1;

    if (h1->stream.user) {
        /* When the listener drains, keep-alive is turned off only before the response's head is
         * written. A client that was promised keep-alive may already be sending its next
         * request. */
        if (c->peer.listener->grace_ns && h1->encoder.state == H1_HEAD)
            h1->encoder.keep_alive = false;
        h1_stream_run(h1);
        if (!h1->stream.error)
            h1->stream.error = c->channel.write_error;
        return c->state;
    }
    if (h1_stream_is_reusable(h1))
        return CLIENT_H1_IDLE;
    /* An incomplete body that is delimited by the connection's end gets a reset, because nothing
     * else tells the client that it is incomplete. */
    return h1->encoder.state == H1_UNTIL_CLOSE ? CLIENT_RESET : CLIENT_CLOSING;
}

static enum client_state serve_h2(struct client *c)
{
    uint64_t grace_ns = c->peer.listener->grace_ns;
    struct task *task = &c->channel.task;

    if (!h2_session_run(c->h2)) {
        task_set_deadline(task, TASK_NEVER);
        return is_active(c) ? c->state : CLIENT_CLOSING;
    }
    if (c->state == CLIENT_H2_WARNED) {
        if (wait_for(c, c->since_ns, grace_ns) == c->state)
            return c->state;
        h2_session_go_away(c->h2, true);
        return CLIENT_H2_LEAVING;
    }
    if (c->state == CLIENT_H2 && grace_ns) {
        h2_session_go_away(c->h2, false);
        return CLIENT_H2_WARNED;
    }
    if (is_active(c))
        return wait_for(c, 0, 0);
    uint64_t since_ns = MAX(c->since_ns, h2_session_active_ns(c->h2));

    if (c->state == CLIENT_H2_LEAVING)
        return wait_for(c, since_ns, proxy_of(c)->options.write_timeout_ns);
    if (wait_for(c, since_ns, idle_timeout_ns(c)) == c->state)
        return c->state;
    h2_session_go_away(c->h2, true);
    return CLIENT_H2_LEAVING;
}

/* Delays the close until the kernel has sent most of the queued data. After a close, that data
 * would still take kernel memory, but would no longer count towards the memory limit. */
static enum client_state close_when_sent(struct client *c)
{
    const uint64_t timeout_ns = proxy_of(c)->options.write_timeout_ns;

    if (c->peer.listener->grace_ns || !channel_has_backlog(&c->channel))
        return CLIENT_CLOSED;
    if (c->backlog_bytes == 0 || c->channel.socket_bytes < c->backlog_bytes) {
        c->backlog_bytes = c->channel.socket_bytes;
        c->backlog_ns = now_ns(c);
    }
    if (timeout_ns && c->backlog_ns + MAX(timeout_ns, (uint64_t)BACKLOG_PATIENCE_NS) <= now_ns(c))
        return CLIENT_RESET;
    task_set_timeout(&c->channel.task, BACKLOG_POLL_NS);
    return c->state;
}

static enum client_state linger(struct client *c)
{
    c->channel.is_ending = true;
    if (is_still_sending(c))
        return wait_for_reader(c);
    int r = channel_read(&c->channel);

    buffer_free(&c->channel.in);
    if (r > 0)
        task_wake(&c->channel.task);
    if (r < 0 || wait_for(c, c->since_ns, LINGER_NS) != c->state)
        return close_when_sent(c);
    return c->state;
}

static void client_free(struct client *c)
{
    struct listener *l = c->peer.listener;

    assert(!is_active(c));
    h2_session_free(c->h2);
    channel_close(&c->channel, c->state == CLIENT_RESET);
    list_del(&c->in_listener);
    list_del(&c->in_proxy);
    free(c);
    if (--l->proxy->n_clients == 0 && l->proxy->state == PROXY_DRAINING)
        task_wake(&l->proxy->drain);
    listener_collect(l);
}

static void client_run(struct task *task)
{
    static enum client_state (*const steps[])(struct client *) = {
        [CLIENT_PROXY_HEADER] = read_proxy_header,
        [CLIENT_CHOOSING] = choose_protocol,
        [CLIENT_FIRST_BYTES] = read_first_bytes,
        [CLIENT_HANDSHAKE] = shake_hands,
        [CLIENT_H1_IDLE] = await_h1_request,
        [CLIENT_H1_BUSY] = serve_h1,
        [CLIENT_H2] = serve_h2,
        [CLIENT_H2_WARNED] = serve_h2,
        [CLIENT_H2_LEAVING] = serve_h2,
        [CLIENT_CLOSING] = linger,
    };
    struct client *c = container_of(task, struct client, channel.task);

    while (c->state < CLIENT_CLOSED) {
        enum client_state next = steps[c->state](c);
        const bool has_served = c->state >= CLIENT_H1_IDLE && c->state < CLIENT_CLOSING;

        if (next == c->state)
            return;
        if (next == CLIENT_CLOSED && has_served && channel_has_backlog(&c->channel))
            /* The connection is still counted until the kernel has sent the rest. */
            next = CLIENT_CLOSING;
        c->state = next;
        c->since_ns = now_ns(c);
    }
    client_free(c);
}

void client_accept(struct listener *l, int fd, const union socket_address *from)
{
    struct client *c = xcalloc(1, sizeof *c);
    struct proxy_endpoints *ends = &c->peer.endpoints;

    channel_init(&c->channel, &l->proxy->scheduler, client_run);
    c->peer.listener = l;
    ends->source_port = socket_address_split(from, &ends->source);
    ip_text(&ends->source, c->peer.ip);
    c->state = l->proxy_protocol ? CLIENT_PROXY_HEADER : CLIENT_CHOOSING;
    c->since_ns = now_ns(c);
    list_add_tail(&l->clients, &c->in_listener);
    list_add_tail(&l->proxy->clients, &c->in_proxy);
    l->proxy->n_clients++;
    /* The socket is writable, so its first event comes at once and sets the deadline. */
    if (channel_open(&c->channel, fd) < 0)
        channel_fail(&c->channel, -ENOMEM);
}

const struct proxy_endpoints *peer_endpoints(struct peer *peer)
{
    struct client *c = container_of(peer, struct client, peer);
    struct proxy_endpoints *ends = &peer->endpoints;

    if (peer->local_port || !ends->source.family)
        return ends;
    const struct destination local = socket_local_address(c->channel.fd);

    ip_text(&local.ip, peer->local_ip);
    peer->local_port = local.port;
    if (!ends->destination.family) {
        ends->destination = local.ip;
        ends->destination_port = local.port;
    }
    return ends;
}

struct request_view peer_view(struct peer *peer)
{
    const struct proxy_endpoints *ends = peer_endpoints(peer);

    return (struct request_view){.client_ip = peer->ip,
                                 .client_port = ends->source_port,
                                 .local_ip = peer->local_ip,
                                 .local_port = peer->local_port,
                                 .hidden_sources = listener_hidden_sources(peer->listener),
                                 .tls = peer->tls};
}

const SSL *peer_ssl(struct peer *peer)
{
    return container_of(peer, struct client, peer)->channel.ssl;
}

void peer_dismiss(struct peer *peer)
{
    struct client *c = container_of(peer, struct client, peer);

    if (c->h2)
        h2_session_go_away(c->h2, true);
    else
        c->h1.encoder.keep_alive = false;
}

static void client_abort(struct client *c)
{
    /* The server name is cleared, because it points into the TLS connection that is freed here, and
     * requests may still read it. */
    c->tls.server_name = NULL;
    channel_fail(&c->channel, -ECONNABORTED);
    if (!is_active(c))
        c->state = CLIENT_CLOSED;
}

struct h2_listing {
    struct holdings *all;
    struct holding *connection;
};

/* Adds an HTTP/2 request to the list. Its connection is attributed to the backend of the oldest
 * request, and counts as inactive only for as long as the most recently active request. It
 * has waited for a server as long as the request that has waited longest. */
static void list_stream(struct stream *s, void *arg)
{
    const struct h2_listing *listing = arg;
    struct holding *connection = listing->connection;
    struct holding h = {.kind = HOLDING_STREAM, .object = s, .client = connection->client};

    stream_weigh(s, &h);
    exchange_weigh(s, &h);
    holdings_add(listing->all, &h);
    connection->site = connection->site ?: h.site;
    connection->quiet_ns = MIN(connection->quiet_ns, h.quiet_ns);
    connection->has_request = true;
    connection->wait_ns = MAX(connection->wait_ns, h.wait_ns);
}

/* A proxy carries the requests of many clients, so its connections are not added up as those of
 * one client. */
static bool may_be_proxy(const struct client *c)
{
    const struct routing *r = proxy_of(c)->routing;

    return routing_trusts_proxy(r, c->peer.endpoints.source) ||
           (c->state == CLIENT_PROXY_HEADER && routing_accepts_proxy_header(r, c->peer.ip));
}

static void list_holdings(struct client *c, struct holdings *all)
{
    const uint64_t active_ns = MAX(c->since_ns, c->h2 ? h2_session_active_ns(c->h2) : 0);
    struct holding h = {.kind = HOLDING_CONNECTION,
                        .object = c,
                        .quiet_ns = now_ns(c) - active_ns,
                        .amounts = {[SHARE_MEMORY] = channel_bytes(&c->channel),
                                    [SHARE_DESCRIPTORS] = 1,
                                    [SHARE_CONNECTIONS] = 1}};

    if (!may_be_proxy(c))
        h.client = share_client(c->peer.endpoints.source);
    if (c->h2) {
        h2_session_weigh(c->h2, &h);
        h2_session_visit(c->h2, list_stream, &(struct h2_listing){all, &h});
    } else if (is_active(c) && c->is_tunnel) {
        tunnel_weigh(&c->h1.stream, &h);
    } else if (is_active(c)) {
        exchange_weigh(&c->h1.stream, &h);
    }
    /* The client has yet to take the end of a response. */
    h.has_request |= channel_unsent(&c->channel) > 0 || c->channel.socket_bytes > 0;
    holdings_add(all, &h);
}

void client_list_holdings(struct holdings *all)
{
    list_for_each (it, &all->proxy->clients)
        list_holdings(container_of(it, struct client, in_proxy), all);
}

static void shed_stream(struct stream *s, void *arg)
{
    (void)exchange_shed(s);
}

void client_shed(void *client)
{
    struct client *c = client;

    c->state = CLIENT_RESET;
    if (c->h2) {
        h2_session_visit(c->h2, shed_stream, NULL);
    } else if (is_active(c) && c->is_tunnel) {
        tunnel_shed(&c->h1.stream);
    } else if (is_active(c)) {
        c->h1.encoder.keep_alive = false;
        if (exchange_shed(&c->h1.stream) && !channel_has_backlog(&c->channel)) {
            channel_flush(&c->channel);
            c->state = CLIENT_CLOSED;
        }
    }
    client_free(c);
}

void client_wake_all(struct listener *l)
{
    list_for_each (it, &l->clients)
        task_wake(&container_of(it, struct client, in_listener)->channel.task);
}

void client_abort_all(struct listener *l)
{
    list_for_each (it, &l->clients)
        client_abort(container_of(it, struct client, in_listener));
}

void client_count(const struct listener *l, struct report_connections *ret)
{
    list_for_each (it, &l->clients) {
        if (is_active(container_of(it, struct client, in_listener)))
            ret->active++;
        else
            ret->idle++;
    }
}
