/*
 * http_fetch: one small request, tried at several servers in turn until one answers, and its whole
 * answer in memory. On the loop's thread; see http_client.h.
 */
#ifndef ETCD_PEER_HTTP_FETCH_H
#define ETCD_PEER_HTTP_FETCH_H

#include "http-client/http_client.h"

#define HTTP_FETCH_MAX (4u * 1024 * 1024) /* bytes of an answer: lists and single results */

struct http_fetch;

struct http_fetch_conf {
    const char *method;
    char *const *urls; /* "http://host:port", each with path behind it; ends with NULL */
    const char *path;
    const struct http_header *headers;
    size_t nheaders;
    struct slice body;
    uint32_t timeout_ms; /* for all of them together, shared out evenly among those still left */
    /* status: the answer's, whatever it is, or negative: nobody answered, and body says why of the
     * last. Both are valid during the call; the fetch is gone afterwards. */
    void (*done)(void *ctx, int status, struct slice body);
    void *ctx;
};

/* Everything is copied. Never NULL, and done is never called from within. */
struct http_fetch *http_fetch(struct http_client *c, const struct http_fetch_conf *conf);
/* done is not called any more. Not after it. Needed before the client is stopped. */
void http_fetch_cancel(struct http_fetch *f);

#endif
