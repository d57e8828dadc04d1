/*
 * http2_fields: which header blocks are well formed (RFC 9113, sections 8.2 and 8.3).
 * Pure.
 *
 * ':authority' need not be a host: gRPC clients send what
 * they were told to connect to: URLs, paths of sockets, nothing. What an authority means is for
 * those to judge who use it.
 */
#ifndef WIRE_HTTP2_FIELDS_H
#define WIRE_HTTP2_FIELDS_H

#include "base/slice.h"

/* What was seen of a block so far. */
struct http2_fields {
    unsigned seen;      /* bits of fields that may come once */
    bool no_pseudo;     /* they stand first */
    bool informational; /* the status is 1xx */
    bool malformed;     /* once true it stays so */
    bool connect;       /* the method is CONNECT */
    int64_t length;     /* of the body, as announced; -1: it was not */
};

/* Before a block's first field. */
static inline struct http2_fields http2_fields_begin(void)
{
    return (struct http2_fields){.length = -1};
}
/* Takes the next field. Whether it is one to hand on: single fields with odd bytes are left out, as
 * clients do send them, and the rest stays good. */
bool http2_fields_take(struct http2_fields *f, struct slice name, struct slice value);
/* The same for a field that was taken in another block, so that its characters need no check. */
bool http2_fields_take_valid(struct http2_fields *f, struct slice name, struct slice value);
/* After the last field: whether nothing is wrong and nothing missing for a block of this kind. */
bool http2_fields_request(const struct http2_fields *f);
bool http2_fields_answer(const struct http2_fields *f);
bool http2_fields_trailers(const struct http2_fields *f);

#endif
