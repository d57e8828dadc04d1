/*
 * client_internal: the parts of struct client that client.c (calls, streams) and client_conn.c
 * (socket, TLS, endpoints) share.
 */
#ifndef CLIENT_CLIENT_INTERNAL_H
#define CLIENT_CLIENT_INTERNAL_H

#include "base/buf.h"
#include "base/list.h"
#include "etcd-client/client_check.h"
#include "io/tls.h"
#include "io/unix_socket.h"
#include "wire/grpc/grpc_client.h"

struct endpoint {
    char *text; /* as given */
    char *path; /* of a Unix socket, or NULL; with one, port is "0" */
    char *host, *port;
    char *authority;   /* host:port */
    char *server_name; /* that its certificate must have; NULL: host */
    bool tls;
    uint64_t pause_ns;      /* It grows with each TLS failure in a row, and is otherwise 0. */
    uint64_t tls_failed_ns; /* It is monotonic, and 0 unless the last attempt has failed at TLS. */
};

struct client {
    struct client_conf conf; /* its strings are not used after client_new */
    struct endpoint *endpoints;
    size_t nendpoints;
    size_t at;           /* the endpoint in use, or next to be tried */
    client_check *check; /* may be NULL */
    void *check_ctx;
    bool checking; /* The calls of check must not open another connection. */

    int fd;          /* -1: not connected */
    bool heard;      /* the peer has sent something on this connection */
    bool tls_failed; /* One side has refused the other, as for an expired certificate. */
    struct grpc_client *grpc;
    struct tls_context *tls_context;
    struct tls_conn *tls;
    uint8_t *received; /* for one read; each client has its own, as they run in several threads */
    struct buf plain;  /* decrypted */
    char *token;       /* of the user who has logged in; "": the server has no users */

    struct list streams;
    struct list ready;
};

/* Whether endpoints have TLS if their scheme does not decide it. */
bool client_conf_wants_tls(const struct client_conf *conf);
/* tls is that default. Returns 0 or ERR_USAGE; ep needs endpoint_deinit in both cases. */
int endpoint_parse(struct endpoint *ep, const char *text, bool tls, struct err *e);
void endpoint_deinit(struct endpoint *ep);

/* Makes a connection before deadline_ns (monotonic), trying each endpoint in turn again and again.
 * A handshake that is under way at that time may go on until handshake_deadline_ns, if that is
 * later. 0; ERR_UNAVAILABLE with the last reason. */
int client_conn_open(struct client *c, uint64_t deadline_ns, uint64_t handshake_deadline_ns,
                     struct err *e);
bool client_conn_usable(const struct client *c);
/* Ends every call on it with UNAVAILABLE and closes the socket. */
void client_conn_close(struct client *c, const char *text);
/* One turn: sends what waits, receives once. 0; ERR_DEADLINE: nothing until deadline_ns; -EINTR;
 * ERR_UNAVAILABLE: the connection has been closed. */
int client_conn_turn(struct client *c, uint64_t deadline_ns, int wake_fd, struct err *e);

/* A socket to the endpoint, without TLS. 0 or ERR_UNAVAILABLE. */
int client_dial(const struct endpoint *ep, uint64_t deadline_ns, int *ret_fd, struct err *e);

/* 0 when all of out is sent, 1 when the socket takes no more now, or negated errno. */
int client_send(int fd, struct buf *out);

/* From now to the deadline, for poll. */
int client_wait_ms(uint64_t deadline_ns);

#endif
