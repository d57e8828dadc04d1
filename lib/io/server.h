/*
 * server: listening sockets on a libuv loop, and the connections they accept.
 *
 * On one port: HTTP/2 with prior knowledge (told by its preface), HTTP/1.1, and both over TLS by
 * ALPN. gRPC calls (content-type application/grpc*) go to the methods, other requests of either
 * HTTP version to the handler. Each connection is flushed at most once a loop turn. Bounds:
 * wire/limits.h.
 */
#ifndef IO_SERVER_H
#define IO_SERVER_H

#include <uv.h>

#include "base/err.h"
#include "wire/grpc/grpc.h"
#include "wire/http/http.h"

struct io_server;
struct reverse_names;
struct tls_context; /* io/tls.h */

/* What a connection may begin with. */
enum io_proxied {
    IO_DIRECT,  /* its own first bytes */
    IO_PROXIED, /* a line of a load balancer with the client's address (proxy_header.h), or not */
    IO_REFUSED, /* nothing: it is closed */
};

struct io_server_conf {
    uv_loop_t *loop;
    struct grpc_methods *methods; /* NULL: no gRPC */
    http_handler *http;           /* NULL: other requests get 404 */
    http_sinks *sinks;            /* NULL: all bodies are kept in memory */
    /* Of a connection from that address to that listener; NULL: all are IO_DIRECT. */
    enum io_proxied (*proxied)(void *ctx, const struct http_peer *from);
    void *http_ctx;
    /* 0 in these four: the default of wire/limits.h. */
    size_t request_max; /* bytes of the largest gRPC message accepted */
    size_t body_max;    /* bytes of the largest other request's body */
    size_t bodies_max;  /* of all in memory at one time: see wire/http/http_budget.h; 0: no bound */
    uint32_t streams_max; /* concurrent per connection */
    uint32_t connections_max;
    uint64_t keepalive_min_ns; /* pings closer than this: GOAWAY too_many_pings; 0: no policing */
    uint64_t keepalive_interval_ns; /* we ping an idle HTTP/2 peer this often; 0: never */
    uint64_t keepalive_timeout_ns;  /* and close it when no answer comes within this */
    /* Called at the end of each loop turn in which anything was received, before sockets are
     * written: the place to start the next log batch. May be NULL. */
    void (*on_turn)(void *ctx);
    void *turn_ctx;
    const char *endpoint; /* what the log calls it; NULL: "client" */
    bool privileged;      /* It may use some of the descriptors that other servers leave free. */
    bool reuse_port; /* other processes of this user may listen on the same ports (SO_REUSEPORT) */
    bool wipe;       /* requests are secret: no memory given back keeps their bytes */
    /* For check_source of tls.h, this is the function of reverse.h, which links c-ares. With NULL,
     * only the first name of a client's address counts. */
    void (*reverse_lookup)(const char *address, struct reverse_names *io);
};

/* From here on the process ignores SIGPIPE: a peer that has gone is an error of one connection. */
int io_server_new(const struct io_server_conf *conf, struct io_server **ret, struct err *e);

/* Where a server listens. Everything is borrowed, and only tls is used after the call. */
struct io_listen {
    const char *path; /* Of a Unix socket (io/unix_socket.h). If it is NULL or "", TCP is used. */
    const char *host; /* "127.0.0.1", "::1", "localhost", "0.0.0.0", or "" for all addresses. */
    uint16_t port;
    struct tls_context *tls; /* NULL means cleartext. */
    bool cleartext_too;      /* With tls: clients that begin no handshake are served without one. */
};
/* The port really bound (for port 0) goes to ret_port, which may be NULL. May be called several
 * times: http_peer.listener counts these calls. A Unix socket is removed when the server stops. */
int io_server_listen_at(struct io_server *s, const struct io_listen *at, uint16_t *ret_port,
                        struct err *e);
/* The same for TCP. */
int io_server_listen(struct io_server *s, const char *host, uint16_t port, struct tls_context *tls,
                     uint16_t *ret_port, struct err *e);
/* The same without TLS, for an address as a flag gives it: "HOST:PORT", "[::1]:PORT" or ":PORT".
 * Returns ERR_USAGE for any other form. */
int io_server_listen_address(struct io_server *s, const char *address, uint16_t *ret_port,
                             struct err *e);
/* Accepts cleartext connections on a duplicate of a socket that already listens. */
int io_server_listen_fd(struct io_server *s, int fd, struct err *e);
/* Fails as io_server_listen would, for a program that must know this long before it can serve.
 * Returns a descriptor that keeps others from listening there and refuses connections; close it
 * just before io_server_listen. Or negative, with e. */
int io_port_reserve(uv_loop_t *loop, const char *host, uint16_t port, bool reuse_port,
                    struct err *e);
/* Stops accepting, sends GOAWAY, ends open calls with UNAVAILABLE "etcdserver: server stopped";
 * connections end when flushed or after grace_ms. done is called once nothing is left; then free.
 * Needed before free in any case, as handles close only while the loop runs. done may be NULL. */
void io_server_stop(struct io_server *s, uint64_t grace_ms, void (*done)(void *ctx), void *ctx);
void io_server_free(struct io_server *s);
/* Something else than a request brought work in this turn of the loop: on_turn is called at its end
 * as if one had come. */
void io_server_wake(struct io_server *s);
/* Unary calls whose answer is still owed: lets the store choose between writing its log inline and
 * handing it to the log thread. */
size_t io_server_unary_open(const struct io_server *s);
size_t io_server_connections(const struct io_server *s);
/* Called by a handler instead of a reply: takes the socket of a cleartext HTTP/1.1 connection away
 * from the server and its limits. What the client has sent behind the request is lost. Returns a
 * descriptor that does not block and that the caller closes, or a negated errno; then the request
 * still needs a reply. */
int io_server_hijack(struct http_exchange *x);

#endif
