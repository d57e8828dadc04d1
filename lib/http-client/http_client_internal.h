/*
 * http_client_internal: what http_client.c (calls, the connections that are kept, time),
 * http_client_dial.c (how a connection begins) and http_client_conn.c (the rest of its life) share
 * with each other and with http_pending.c.
 */
#ifndef HTTP_CLIENT_HTTP_CLIENT_INTERNAL_H
#define HTTP_CLIENT_HTTP_CLIENT_INTERNAL_H

#include "base/clock.h"
#include "base/list.h"
#include "http-client/http_client.h"
#include "io/lookup.h"
#include "io/tls.h"
#include "io/unix_socket.h"
#include "wire/http/http_url.h"

#define CLIENT_READ_BYTES (64u * 1024)

struct http_client {
    struct http_client_conf conf;
    struct list starting; /* calls whose turn comes when the loop runs on */
    struct list conns;    /* all */
    struct list idle;     /* those without a call, the one that was used last in front */
    size_t nidle;
    uv_timer_t soon, sweep;
    size_t nhandles; /* the client's own */
    uint64_t tls_failed_ns;
    bool stopping;
    void (*stopped)(void *ctx);
    void *stopped_ctx;
    struct buf plain; /* one read, decrypted */
    uint8_t in[CLIENT_READ_BYTES];
};

struct http_call {
    struct http_client *client;
    struct list node;       /* in client->starting */
    struct http_conn *conn; /* NULL: not begun */
    struct http_ask ask;    /* its callbacks, user, and limits, never 0 */
    char *method, *url;
    struct http_url to;
    bool is_unix;       /* The authority of the URL is the file name of a Unix socket. */
    struct buf request; /* head and body; until the answer's head comes */
    int file;           /* until the connection takes it; -1: none */
    uint64_t file_bytes;
    bool reached;      /* A connection stood when it ended. */
    bool in_handshake; /* It ended during the handshake of TLS. */
    bool answered;     /* its head has come */
    bool again;        /* this is its second connection */
};

/*
 *   LOOKUP -> CONNECT -> OPEN -> CLOSED     CONNECT may go through several addresses, and OPEN
 *                                           begins with TLS's handshake
 */
enum http_conn_state { CLIENT_LOOKUP, CLIENT_CONNECT, CLIENT_OPEN, CLIENT_CLOSED };

struct http_conn {
    struct http_client *client;
    struct list node, idle;
    enum http_conn_state state;
    struct http_call *call; /* NULL: it waits for one */
    /* Where it leads. */
    char host[HTTP_HOST_MAX];
    uint16_t port;
    bool is_unix;
    bool is_tls, used; /* used: by an earlier call */

    struct lookup *lookup;
    struct addrinfo *addrs, *addr; /* all, and the one that is tried */
    struct sockaddr_storage numeric;
    uv_connect_t connect;
    uv_tcp_t tcp;
    struct tls_conn *tls;

    struct buf out;     /* plain bytes to be sent */
    struct buf writing; /* of the uv_write under way; n > 0 means there is one */
    uv_write_t write;
    size_t write_left; /* as last seen, to notice progress */
    int file;          /* whose bytes follow; -1: none */
    uint64_t file_left;
    uint8_t *piece; /* of it */
    bool reading_file;
    bool refused; /* nothing can be written any more */
    uv_fs_t read;

    struct http1_answer answer;
    uint64_t since_ns; /* of the last progress */
    size_t pending;    /* callbacks that are sure to come, and need this memory */
};

static inline uint64_t client_time_ns(const struct http_client *c)
{
    return uv_now(c->conf.loop) * NS_PER_MS;
}

/* It is not among those that wait for a call any more. */
static inline void http_conn_unkeep(struct http_conn *c)
{
    if (!list_empty(&c->idle))
        c->client->nidle--;
    list_del(&c->idle);
}

/* http_client_dial.c */
/* A connection of its own for the call. */
void http_conn_open(struct http_call *call);
/* The same, over a socket that is connected already, which it takes. */
void http_conn_adopt(struct http_call *call, int fd);

/* http_client_conn.c */
/* The socket is connected. */
void http_conn_begin(struct http_conn *c);
/* It ends with its call, if it has one: "WHAT: WHY". */
void http_conn_fail(struct http_conn *c, int r, const char *what, const char *why);
void http_conn_fail_uv(struct http_conn *c, const char *what, int uv);
/* Frees it once it is closed and nothing is pending. */
void http_conn_release(struct http_conn *c);
void http_conn_on_closed(uv_handle_t *h);
void http_conn_send(struct http_conn *c); /* the request */
/* The next call on a connection that is idle. */
void http_conn_use(struct http_conn *c, struct http_call *call);
void http_conn_close(struct http_conn *c);

/* http_client.c */
/* http_client_new for a caller that deals with SIGPIPE itself. */
struct http_client *client_alloc(const struct http_client_conf *conf);
/* Sends a request over a connected socket, to the host and target in `to`. ask's URL and time
 * limits are not used, and on_done may be called from within. 0, and the socket is taken; or
 * -EINVAL. With -1 as fd, it uses the client's idle connection, which must exist. */
int client_ask_on_socket(struct http_client *c, const struct http_ask *ask,
                         const struct http_url *to, int fd);
/* The call of the connection ends; r as in on_done. spent: the connection cannot go on. */
void client_call_done(struct http_conn *c, int r, const char *why, bool spent);
void client_call_free(struct http_call *call);
void client_check_stopped(struct http_client *c);

#endif
