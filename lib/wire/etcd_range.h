/*
 * etcd_range: ranges of keys as etcd's v3 API writes them (RangeRequest in rpc.proto).
 */
#ifndef WIRE_ETCD_RANGE_H
#define WIRE_ETCD_RANGE_H

#include "base/slice.h"

/* Returns the range_end that covers all keys that begin with prefix. It is written to out, which
 * has room for prefix.n bytes. If the prefix is empty or consists of 0xff bytes, no key comes after
 * those keys, and the result is the constant "\0", which stands for no end. */
static inline struct slice etcd_prefix_end(struct slice prefix, uint8_t *out)
{
    while (prefix.n && prefix.p[prefix.n - 1] == 0xff)
        prefix.n--;
    if (!prefix.n)
        return SLICE_LIT("\0");
    memcpy(out, prefix.p, prefix.n);
    out[prefix.n - 1]++;
    return slice_of(out, prefix.n);
}

#endif
