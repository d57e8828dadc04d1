/*
 * http_client: HTTP/1.1 requests to other servers on a libuv loop, cleartext or TLS.
 *
 * An answer is handed on as it comes, so that it may be of any length, and last for ever; a body to
 * be sent is in memory, in a file, or one behind the other. Names are looked up and files read on
 * other threads: nothing here waits. Connections are kept for later calls to the same server.
 *
 * All on the loop's thread. Callbacks come from the loop, never from within a function of this
 * file, and may call any of them but http_client_free.
 */
#ifndef HTTP_CLIENT_HTTP_CLIENT_H
#define HTTP_CLIENT_HTTP_CLIENT_H

#include <uv.h>

#include "base/err.h"
#include "wire/http/http1_answer.h"

struct http_client;
struct http_call;
struct tls_context; /* io/tls.h */

struct http_client_conf {
    uv_loop_t *loop;
    /* A client context with http1_only, which is borrowed. With NULL, https:// is refused. */
    struct tls_context *tls;
    size_t idle_max; /* the most idle connections that are kept; 0: HTTP_CLIENT_IDLE */
    /* How long an idle connection is kept. 0 means 30 s, since servers close theirs after a minute
     * or more. */
    uint32_t idle_ms;
    /* server_name and unix_socket are borrowed, and may be NULL. */
    const char *server_name; /* Certificates must be for this name instead of the URL's host. */
    const char *unix_socket; /* Every request goes to this socket, whatever its URL's host. */
    bool wipe; /* Buffers are wiped before reuse, so that they hold nothing of earlier calls. */
    /* The local IP address for connections to addresses of the same family. It is borrowed, and may
     * be NULL or "". */
    const char *source;
    bool awaits_renewal; /* New connections fail at once while tls_awaits_renewal holds. */
};
#define HTTP_CLIENT_IDLE 16

/* A request. Everything is copied, and the file's descriptor is the call's from now on. */
struct http_ask {
    const char *method;
    /* "unix://NAME:PORT/path" and unixs:// lead to the socket NAME:PORT in the working directory,
     * as between members of etcd. */
    const char *url;
    const struct http_header *headers; /* Host and Content-Length are added */
    size_t nheaders;
    struct slice body;
    /* If file_bytes is not 0, that many bytes are sent after `body`, from this descriptor's current
     * offset. */
    int file;
    uint64_t file_bytes;
    /* Time limits in milliseconds, accurate to a tenth of a second. With 0 they are, in this order,
     * 5 s, 30 s, 30 s and unlimited. */
    uint32_t connect_ms; /* for connecting, from the name lookup to the end of the TLS handshake */
    uint32_t send_ms;    /* for a pause in which the server reads none of the request */
    uint32_t head_ms;    /* for the wait between the last byte sent and the response's headers */
    uint32_t silence_ms; /* for a pause between pieces of the response's body */
    /* If this is more than connect_ms, it replaces that limit once the server has accepted the
     * connection. A slow TLS handshake then succeeds, and a server that is off is still left soon.
     */
    uint32_t handshake_ms;
    /* Each callback may be NULL. on_head gets the status and headers. The piece of the body that
     * on_piece gets is valid only during the call. */
    void (*on_head)(struct http_call *c, const struct http1_answer *a);
    void (*on_piece)(struct http_call *c, struct slice piece);
    /* Called once, at the end. r is 0 for a whole response of any status. Otherwise it is negative,
     * and `why` describes the failure for a log. The call is freed afterwards. */
    void (*on_done)(struct http_call *c, int r, const char *why);
    void *user;
};

/* From here on the process ignores SIGPIPE, as after io_server_new. */
struct http_client *http_client_new(const struct http_client_conf *conf);
/* Cancels all calls and closes all connections. done is called when nothing is left, after which
 * the client may be freed. */
void http_client_stop(struct http_client *c, void (*done)(void *ctx), void *ctx);
void http_client_free(struct http_client *c);

/* Starts a request. Never returns NULL: even a request that cannot be sent is reported through
 * on_done. */
struct http_call *http_client_ask(struct http_client *c, const struct http_ask *ask);
void *http_call_user(const struct http_call *c);
/* For on_done: false if no connection was made, so that the server cannot have the request. */
bool http_call_reached_server(const struct http_call *c);
/* For on_done: true if the server took a connection and the TLS handshake has not completed. */
bool http_call_failed_handshake(const struct http_call *c);
/* Ends the call and its connection; none of its callbacks comes any more. Not after on_done. */
void http_call_cancel(struct http_call *c);

/*
 * One request for a caller that has no loop. It runs on a private loop, over a socket that the
 * caller has connected, and only while the caller waits. The wait can be left and taken up again.
 * It starts no thread, sets no timer and changes no signal's action. It belongs to one thread at a
 * time.
 */

/* Everything is copied, except tls, which is borrowed. */
struct http_pending_conf {
    int fd;                  /* a connected TCP socket, which the call owns even if it fails */
    struct tls_context *tls; /* a client context with http1_only, or NULL for no TLS */
    const char *server_name; /* the name that the server's certificate must have */
    const char *authority;   /* for the header Host */
    const char *method;
    const char *target; /* path and query, escaped */
    const struct http_header *headers;
    size_t nheaders;
    struct slice body;
    size_t response_max; /* the size limit of the response's body, at least 1 */
};

struct http_pending;
/* Starts the request. Returns 0, ERR_USAGE if it cannot be written in HTTP, or a negated errno.
 * After a failure nothing has been sent. */
int http_pending_start(const struct http_pending_conf *conf, struct http_pending **ret,
                       struct err *e);
/* Sends another request on the connection of p, and forgets the last response. conf is for the same
 * server, and its fd is not used. Returns 0, ERR_USAGE as above, or -ENOTCONN if that response is
 * incomplete or the connection has ended. After a failure nothing has been sent. */
int http_pending_next(struct http_pending *p, const struct http_pending_conf *conf, struct err *e);
/* Closes the connection. NULL is allowed. */
void http_pending_free(struct http_pending *p);
static inline void cleanup_http_pending_p(struct http_pending **p)
{
    http_pending_free(*p);
}
#define cleanup_http_pending __attribute__((cleanup(cleanup_http_pending_p)))

/* 0 when the whole response has come, whatever its status. ERR_DEADLINE at deadline_ns (monotonic;
 * UINT64_MAX: never) and -EINTR when wake_fd (or -1) is readable: after these two it may be called
 * again. Otherwise ERR_LIMIT, ERR_MALFORMED (not HTTP) or ERR_UNAVAILABLE. */
int http_pending_wait(struct http_pending *p, uint64_t deadline_ns, int wake_fd, struct err *e);

/* The response so far. The status is 0 until its headers have come. Slices are valid until the next
 * wait. A header's name is given in lower case, and p is NULL if there is none. */
int http_pending_status(const struct http_pending *p);
struct slice http_pending_header(const struct http_pending *p, const char *name);
struct slice http_pending_body(const struct http_pending *p);

#endif
