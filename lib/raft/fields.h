/*
 * fields: protobuf's fields one by one, for the few small messages that raftpb has. Pure.
 *
 * Only numbers and bytes are known, as in raftpb's older and newer forms. What is read are views of
 * the input.
 */
#ifndef RAFT_FIELDS_H
#define RAFT_FIELDS_H

#include "base/buf.h"
#include "base/slice.h"

enum field_type { FIELD_NUMBER = 0, FIELD_BYTES = 2 }; /* protobuf's wire types */

struct field {
    unsigned number;
    enum field_type type;
    uint64_t value; /* a number; of bytes: how many */
    struct slice bytes;
};

/* Takes the next field from the front of *io, which must not be empty. 0, or -EINVAL. */
int field_take(struct slice *io, struct field *ret);

/* Bytes a number takes, without its tag. */
static inline size_t field_number_size(uint64_t v)
{
    return (size_t)(70 - __builtin_clzll(v | 1)) / 7;
}
/* Append a field, also one that is zero or empty; 0 or -ENOBUFS. number: below 16. */
int field_put_number(struct buf *out, unsigned number, uint64_t v);
int field_put_bytes(struct buf *out, unsigned number, struct slice s);
/* The beginning of a field of n bytes, which the caller appends. */
int field_put_head(struct buf *out, unsigned number, size_t n);

#endif
