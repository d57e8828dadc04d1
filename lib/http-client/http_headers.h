/*
 * http_headers: all headers of a response of the blocking client.
 */
#ifndef HTTP_CLIENT_HTTP_HEADERS_H
#define HTTP_CLIENT_HTTP_HEADERS_H

#include "http-client/http_session.h"

/* Calls visit for each header of the last response, in order. Its texts last only for the call. */
void http_transfer_each_header(const struct http_transfer *t,
                               void (*visit)(void *ctx, const char *name, struct slice value),
                               void *ctx);

#endif
