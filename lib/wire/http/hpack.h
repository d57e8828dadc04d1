/*
 * hpack: the header blocks of one HTTP/2 connection (RFC 7541), in both directions. Pure.
 *
 * nghttp2 does the coding. What is ours is that it is seldom asked: clients send the same block
 * call after call, and get the same answers. A block that left the table as it was means the same
 * when it comes again, so its fields, or its bytes, are remembered.
 */
#ifndef WIRE_HPACK_H
#define WIRE_HPACK_H

#include "base/mempool.h"
#include "wire/http/http.h"
#include "wire/http/http2_fields.h"

#define HPACK_FIELDS_MAX (LIMIT_HEADER_COUNT + 8) /* of a block that we write */

struct hpack_block {
    struct http_header *fields;
    size_t n;
    bool too_large; /* past LIMIT_HEADER_BYTES or LIMIT_HEADER_COUNT: fields are missing */
    struct http2_fields rules; /* what they make of it */
};

struct hpack;
/* pool: borrowed, or NULL for malloc. With one that wipes, nothing that was read is remembered. */
struct hpack *hpack_new(struct mempool *pool);
void hpack_free(struct hpack *k); /* NULL is fine */

/* Reads the next piece of a block; last: it ends with this one, and *ret is set, good until
 * hpack_read_done. 0, or ERR_MALFORMED: nothing more can be read on this connection. */
int hpack_read(struct hpack *k, struct slice piece, bool last, const struct hpack_block **ret);
void hpack_read_done(struct hpack *k);

/* The bytes for n <= HPACK_FIELDS_MAX fields, good until the next call. Blocks must be sent in the
 * order they were written. constant: the fields are in memory that never changes. */
struct slice hpack_write(struct hpack *k, const struct http_header *fields, size_t n,
                         bool constant);
/* The peer's SETTINGS_HEADER_TABLE_SIZE. */
void hpack_set_table(struct hpack *k, uint32_t bytes);

#endif
