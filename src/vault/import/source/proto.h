/*
 * proto: reads the protobuf messages in Vault's storage by their field numbers. Pure.
 *
 *     struct proto_field f;
 *     while ((r = proto_next(&rest, &f)) > 0)
 *         if (f.number == 1)
 *             name = f.bytes;
 */
#ifndef VAULT_IMPORT_PROTO_H
#define VAULT_IMPORT_PROTO_H

#include "base/err.h"
#include "base/slice.h"

struct proto_field {
    uint64_t number;
    uint64_t value;     /* Of a varint; otherwise 0. */
    struct slice bytes; /* Of a string, bytes or a message; otherwise empty. */
};

/* Takes the first field off rest. 1; 0 at the end; ERR_DATA_DAMAGED. */
int proto_next(struct slice *rest, struct proto_field *ret);
/* Puts the last field of each number below n into ret[number]; absent ones are zeroed. 0 or
 * ERR_DATA_DAMAGED. */
int proto_fields(struct slice message, struct proto_field *ret, size_t n);
/* A Timestamp or Duration in nanoseconds. What is negative becomes 0, and what does not fit
 * INT64_MAX. 0 or ERR_DATA_DAMAGED. */
int proto_time_ns(struct slice message, uint64_t *ret);

#endif
