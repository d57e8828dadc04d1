/*
 * http: requests to the API of one server, over the blocking client (http_session.h), with the
 * whole response in memory. It can follow a redirect as Vault's clients do (http_redirects_vault),
 * and try again after a failure, a status 412 or a status 5xx.
 */
#ifndef HTTP_CLIENT_HTTP_H
#define HTTP_CLIENT_HTTP_H

#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"

#define HTTP_BODY_MAX (64u * 1024 * 1024) /* twice the largest request the server takes */

struct http_conf {
    const char *address; /* "https://host:port", "unix:///path" */
    const char *ca_cert, *ca_path, *ca_bytes, *client_cert, *client_key, *tls_server_name, *proxy;
    bool skip_verify, follow;
    unsigned timeout_ms, retries;
    /* Asked at least once a second while a request is under way; true makes it fail. Or NULL. */
    bool (*gives_up)(void *ctx);
    void *ctx;
};
struct http;
/* conf's strings are borrowed for the life of the http. */
int http_new(const struct http_conf *conf, struct http **ret, struct err *e);
void http_free(struct http *h);
/* The address requests go to, as errors print it: of a unix socket http://localhost. */
const char *http_base(const struct http *h);

struct http_request {
    const char *method, *target; /* "/v1/sys/init?x=y" */
    const char *const *headers;  /* "Name: value", NULL-terminated */
    struct slice body;           /* p NULL: none */
    FILE *to;                    /* the body of a good answer goes there; NULL: to the reply */
    bool patient;                /* however long it takes */
};
struct http_reply {
    unsigned status;
    struct buf body; /* the caller's: inited by http_send, freed by buf_deinit */
    char *url;       /* the one that answered; free() */
};
/* 0 for any status, or negative with e saying why there was no answer. */
int http_send(struct http *h, const struct http_request *rq, struct http_reply *ret, struct err *e);

#endif
