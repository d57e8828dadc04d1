#include "http-client/http_headers.h"

#include "http-client/http_session_internal.h"

void http_transfer_each_header(const struct http_transfer *t,
                               void (*visit)(void *ctx, const char *name, struct slice value),
                               void *ctx)
{
    struct curl_header *h = NULL;

    while (t->result.status && (h = libcurl.easy_nextheader(t->curl, CURLH_HEADER, -1, h)))
        visit(ctx, h->name, slice_trim(slice_str(h->value), " \t\r\n"));
}
