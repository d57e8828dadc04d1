/*
 * http_pending: one request of the client on the event loop (http_client.h), for a caller that has
 * no loop. It runs on a private loop, over a socket that the caller has connected, and only while
 * the caller waits. The wait can be left and taken up again.
 *
 * It starts no thread, sets no timer and changes no signal's action. It belongs to one thread at a
 * time.
 */
#ifndef HTTP_CLIENT_HTTP_PENDING_H
#define HTTP_CLIENT_HTTP_PENDING_H

#include "base/err.h"
#include "wire/http/http.h"

struct tls_context; /* io/tls.h */

/* Everything is copied, except tls, which is borrowed. */
struct http_pending_conf {
    int fd;                  /* a connected TCP socket; the call takes it, also if it fails */
    struct tls_context *tls; /* a client's, of http1_only; NULL: no TLS */
    const char *server_name; /* that the server's certificate must have */
    const char *authority;   /* for the header Host */
    const char *method;
    const char *target; /* path and query, escaped */
    const struct http_header *headers;
    size_t nheaders;
    struct slice body;
    size_t response_max; /* bytes of the response's body, at least 1 */
};

struct http_pending;
/* 0, ERR_USAGE if the request cannot be written in HTTP, or a negated errno. After a failure
 * nothing has been sent. */
int http_pending_start(const struct http_pending_conf *conf, struct http_pending **ret,
                       struct err *e);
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
