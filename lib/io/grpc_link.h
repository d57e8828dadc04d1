/*
 * grpc_link: a gRPC client's connection on a libuv loop, to one of several servers that are alike.
 *
 * It connects at once and stays with a server for as long as that one serves. Then it tries the
 * next, for ever, with a short pause after each round. Calls are made with wire/grpc/grpc_client.h;
 * those on a connection that is lost end with UNAVAILABLE. Their deadlines are kept to within a
 * second.
 *
 * Callbacks come from the loop, never from within a function of this file, and may call any of
 * them.
 */
#ifndef IO_GRPC_LINK_H
#define IO_GRPC_LINK_H

#include <uv.h>

#include "io/unix_socket.h"
#include "wire/grpc/grpc_client.h"

struct grpc_link;
struct tls_context; /* io/tls.h */

struct grpc_endpoint {
    char host[256]; /* looked up for each connection */
    uint16_t port;
    bool tls;
    /* Of a Unix socket, or "". With one, host is only the name that the certificate must have. */
    char path[UNIX_PATH_BYTES];
    /* The link passes over it. The owner may fill and vacate endpoints at any time, as long as one
     * is not vacant. */
    bool vacant;
};

/* What it points to is borrowed until on_closed, or until the loop has run dry. */
struct grpc_link_conf {
    uv_loop_t *loop;
    const struct grpc_endpoint *endpoints;
    size_t nendpoints, first;
    struct tls_context *tls;
    const char *server_name;        /* that certificates must have; NULL: the endpoint's host */
    struct grpc_client_conf client; /* authority, tls and user are set here */
    /* A server has answered (why is NULL), or was not reached or lost. */
    void (*on_change)(void *ctx, const struct grpc_endpoint *at, const char *why);
    /* After grpc_link_close: the link is gone and borrows nothing any more. May be NULL. */
    void (*on_closed)(void *ctx);
    void *ctx;
};

/* The process must ignore SIGPIPE. */
struct grpc_link *grpc_link_new(const struct grpc_link_conf *conf);
/* on_change is not called any more; open calls end a moment later. The link frees itself. NULL is
 * fine. */
void grpc_link_close(struct grpc_link *l);

/* Where calls can be opened now, or NULL. Not to be kept. */
struct grpc_client *grpc_link_client(const struct grpc_link *l);
size_t grpc_link_at(const struct grpc_link *l); /* the endpoint in use, or being tried */
/* Goes on to the next server. Calls at the present one have a moment to end. */
void grpc_link_move(struct grpc_link *l, const char *why);
/* Whether the present connection is read. For a link with one call and no keepalive: the server
 * then sends no faster than its answers are wanted. */
void grpc_link_read(struct grpc_link *l, bool on);

#endif
