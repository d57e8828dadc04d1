/*
 * http_session: the blocking HTTP client, on libcurl.
 *
 * A session holds the settings, and keeps connections for later requests. A transfer is one request
 * with the redirects that it leads to; several may be under way at once. Only http and https are
 * spoken, with TLS 1.2 or later. http_rules.h decides on redirects and proxies. A session and its
 * transfers belong to one thread at a time.
 *
 * Two modules stand on this one: http.h for the API of one server, and http_download.h for files.
 */
#ifndef HTTP_CLIENT_HTTP_SESSION_H
#define HTTP_CLIENT_HTTP_SESSION_H

#include "base/err.h"
#include "base/slice.h"
#include "http-client/http_rules.h"

/* Everything is optional. Strings are borrowed for the life of the session. */
struct http_session_conf {
    const struct http_redirect_rules *redirects; /* NULL: none is followed */
    bool https_only;
    bool path_as_is; /* ".." and "." stay in paths, for the server to judge */
    const char *user_agent;
    const char *proxy;       /* takes the place of the environment's */
    const char *unix_socket; /* every request goes there */
    const char *connect_to;  /* "HOST:PORT:OTHER_HOST:OTHER_PORT" */

    /* If any of these three is set, the system's CAs are not trusted. ca_pem overrides ca_file. */
    struct slice ca_pem;
    const char *ca_file, *ca_dir;
    const char *client_cert, *client_key; /* files */
    bool skip_verify;

    unsigned connect_ms; /* 0: five minutes */
    /* A transfer fails when it is slower than slow_bytes a second for slow_s seconds. */
    unsigned slow_bytes, slow_s;
    /* Called at least once a second during a transfer; true makes it fail. */
    bool (*cancelled)(void *ctx);
    void *ctx;
};

struct http_session;
/* 0, ERR_CONFIG if libcurl is not installed, or -ENOMEM. */
int http_session_new(const struct http_session_conf *conf, struct http_session **ret,
                     struct err *e);
/* Its transfers have to be freed before. NULL is allowed. */
void http_session_free(struct http_session *s);
static inline void cleanup_http_session_p(struct http_session **s)
{
    http_session_free(*s);
}
#define cleanup_http_session __attribute__((cleanup(cleanup_http_session_p)))

/* A key with which requests to Amazon's S3 are signed (signature version 4). */
struct http_aws_key {
    const char *id; /* NULL: there is none */
    const char *secret;
    const char *region; /* NULL: us-east-1 */
};

struct http_transfer;
/* Everything is borrowed for the life of the transfer, except url and headers, which are copied. */
struct http_transfer_conf {
    const char *method; /* NULL: GET */
    const char *url;
    const char *const *headers; /* "Name: value", ends with NULL; may be NULL */
    struct slice body;          /* p NULL: none */
    struct http_aws_key aws;    /* for requests without a body */
    uint64_t range_from;        /* asks for the bytes from this offset on */
    unsigned timeout_ms;        /* for all of it, redirects included; 0: none */
    /* Takes the next piece of the last response's body, whatever its status. A negative result
     * ends the transfer, with that code and the message in e. */
    int (*on_body)(struct http_transfer *t, struct slice piece, struct err *e);
    void *user;
};

enum http_failure {
    HTTP_FAILURE_NONE,
    HTTP_FAILURE_CONNECT,       /* Nobody accepts the connection. */
    HTTP_FAILURE_TIMEOUT,       /* One of the limits of time or speed was passed. */
    HTTP_FAILURE_INTERRUPTED,   /* The connection ended before the response did. */
    HTTP_FAILURE_TLS_HANDSHAKE, /* The server may speak no TLS. */
    HTTP_FAILURE_TLS_VERIFY,    /* The server's certificate is not trusted. */
    HTTP_FAILURE_CA_FILE,       /* The CAs cannot be read. */
    HTTP_FAILURE_SCHEME,        /* The URL or a redirect has a scheme that is not allowed. */
    HTTP_FAILURE_CALLBACK,      /* on_body has failed. */
    HTTP_FAILURE_OTHER,
};

/* What is known of a transfer so far. */
struct http_result {
    unsigned status;     /* 0: no response has come */
    const char *url;     /* of the last request */
    unsigned redirects;  /* that were followed */
    const char *refused; /* where a redirect led whose scheme is not allowed, or NULL */
    enum http_failure failure;
    /* After a failure: on_body's error, or ERR_UNAVAILABLE. It quotes no URL and no header. */
    struct err error;
};

/* Sends nothing yet. Never NULL. */
struct http_transfer *http_transfer_new(struct http_session *s,
                                        const struct http_transfer_conf *conf);
/* Cancels the transfer if it is under way, and zeroes the copies of its headers. Not from within
 * on_body. NULL is allowed. */
void http_transfer_free(struct http_transfer *t);

/* Starts the transfer, which goes on during http_session_wait. One that has ended repeats its last
 * request, with the time limit anew. 0, -ENOMEM or ERR_INTERNAL. */
int http_transfer_start(struct http_transfer *t, struct err *e);
/* Lets all transfers go on, and waits at most wait_ms for the network. *ret is a transfer that has
 * ended, well or not, or NULL; it may be NULL before the time is over. 0, -ENOMEM or
 * ERR_INTERNAL. */
int http_session_wait(struct http_session *s, int wait_ms, struct http_transfer **ret,
                      struct err *e);
/* Starts the session's only transfer and waits for its end. 0 for a whole response of any status,
 * or the result's error, or what the two functions above fail with. */
int http_transfer_run(struct http_transfer *t, struct err *e);

/* These may be called from on_body, too. What they return is valid until the transfer goes on. */
void *http_transfer_user(const struct http_transfer *t);
const struct http_result *http_transfer_result(const struct http_transfer *t);
/* The value of a header of the last response; index counts those of that name from 0. p is NULL if
 * there is none. */
struct slice http_transfer_header(const struct http_transfer *t, const char *name, size_t index);
/* The seconds that the header Retry-After asks for, or 0. */
uint64_t http_transfer_retry_after_s(const struct http_transfer *t);

#endif
