/*
 * client_http: requests in HTTP to an endpoint of etcd, each on a connection of its own. The
 * connection is made as for gRPC, and http-client/http_client.h does the rest.
 */
#ifndef CLIENT_CLIENT_HTTP_H
#define CLIENT_CLIENT_HTTP_H

#include "etcd-client/client_internal.h"
#include "etcd-client/v2_answer.h"
#include "http-client/http_client.h"

/* For endpoints with TLS; tls_context_free. 0, or what is wrong with conf's files. */
int client_http_tls(const struct client_conf *conf, struct tls_context **ret, struct err *e);
/* The value of the header Authorization for conf's user, to be freed; NULL without a user. */
char *client_http_authorization(const struct client_conf *conf);

struct client_http_request {
    const char *method;
    const char *target;        /* path and query, escaped */
    const char *authorization; /* or NULL */
    const char *type;          /* of the body; NULL: there is none */
    struct slice body;
    size_t response_max;      /* bytes of the response's body */
    const char *host;         /* for the header Host; NULL: the endpoint's host and port */
    struct http_header extra; /* It is sent unless value.p is NULL. */
};
/* Connects before deadline_ns (monotonic) and begins to send. 0, or negative: nothing was sent. */
int client_http_start(const struct endpoint *ep, struct tls_context *tls,
                      const struct client_http_request *rq, uint64_t deadline_ns,
                      struct http_pending **ret, struct err *e);
/* The same, but the connection stays open. *kept is NULL or an earlier request to the same endpoint
 * with the same tls, whose connection is used if it can be. It is replaced, by NULL on failure. */
int client_http_start_kept(const struct endpoint *ep, struct tls_context *tls,
                           const struct client_http_request *rq, uint64_t deadline_ns,
                           struct http_pending **kept, struct err *e);
/* http_pending_wait, with the response in *ret, which is valid as long as p. What is not HTTP gives
 * ERR_UNAVAILABLE, so that the caller goes on to another endpoint. */
int client_http_wait(struct http_pending *p, uint64_t deadline_ns, int wake_fd,
                     struct v2_response *ret, struct err *e);

#endif
