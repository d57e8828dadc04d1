/*
 * lease_prefixes: for leases with many keys, a prefix with which all of these begin. Who has a
 * right to the prefix has it to each key, and they need not be read.
 *
 * It only spares work and never changes a verdict, so members need not agree on it: a prefix may be
 * shorter than it could be, or unknown. For that, every key that is attached must be told before.
 * Safe from any thread, since a large write is judged beside the loop.
 */
#ifndef ETCD_AUTH_LEASE_PREFIXES_H
#define ETCD_AUTH_LEASE_PREFIXES_H

#include "base/slice.h"

#define LEASE_PREFIX_MAX 119 /* bytes; of a longer one the beginning is kept */

struct lease_prefix {
    uint8_t n, bytes[LEASE_PREFIX_MAX];
};

struct lease_prefixes;
struct lease_prefixes *lease_prefixes_new(void);
void lease_prefixes_free(struct lease_prefixes *t);
void lease_prefixes_clear(struct lease_prefixes *t);

/* These are all keys of the lease (not 0); n > 0. Another lease may be forgotten for it. */
void lease_prefixes_learn(struct lease_prefixes *t, int64_t lease, const struct slice *keys,
                          size_t n);
/* The key may be attached from now on. */
void lease_prefixes_attach(struct lease_prefixes *t, int64_t lease, struct slice key);
/* False: none is known. */
bool lease_prefixes_get(struct lease_prefixes *t, int64_t lease, struct lease_prefix *ret);

#endif
