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
    struct tls_context *tls; /* a client's, of http1_only; borrowed; NULL: https:// is refused */
    size_t idle_max;         /* connections kept without a call; 0: HTTP_CLIENT_IDLE */
    uint32_t idle_ms;        /* how long; 0: 30 s, as servers close theirs after a minute or more */
    /* Both are borrowed, and may be NULL. */
    const char *server_name; /* Certificates must be for this name instead of the URL's host. */
    const char *unix_socket; /* Every request goes to this socket, whatever its URL's host. */
    bool wipe;               /* The buffers that are kept hold nothing of earlier calls. */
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
    int file; /* looked at only if file_bytes is set: so many, from where it stands, follow body */
    uint64_t file_bytes;
    /* In milliseconds, kept to within a tenth of a second. 0: 5 s, 30 s, 30 s, none. */
    uint32_t connect_ms; /* until a connection stands, from the look-up to the end of TLS */
    uint32_t send_ms;    /* while the server takes nothing of what is to be sent */
    uint32_t head_ms;    /* from the last byte sent to the answer's head */
    uint32_t silence_ms; /* between pieces of the answer's body */
    /* Each may be NULL. a: status and fields; piece: valid during the call. */
    void (*on_head)(struct http_call *c, const struct http1_answer *a);
    void (*on_piece)(struct http_call *c, struct slice piece);
    /* The end, once: r is 0 for a whole answer, whatever its status, or negative, and why says in
     * words fit for a log what went wrong. The call is gone afterwards. */
    void (*on_done)(struct http_call *c, int r, const char *why);
    void *user;
};

/* From here on the process ignores SIGPIPE, as after io_server_new. */
struct http_client *http_client_new(const struct http_client_conf *conf);
/* Cancels all calls, closes all connections; done is called once nothing is left. Then free. */
void http_client_stop(struct http_client *c, void (*done)(void *ctx), void *ctx);
void http_client_free(struct http_client *c);

/* Never NULL: also what cannot be asked is told by on_done. */
struct http_call *http_client_ask(struct http_client *c, const struct http_ask *ask);
void *http_call_user(const struct http_call *c);
/* For on_done: false if no connection was made, so that the server cannot have the request. */
bool http_call_reached_server(const struct http_call *c);
/* For on_done: true if the server took a connection and the TLS handshake has not completed. */
bool http_call_failed_handshake(const struct http_call *c);
/* Ends the call and its connection; none of its callbacks comes any more. Not after on_done. */
void http_call_cancel(struct http_call *c);

#endif
