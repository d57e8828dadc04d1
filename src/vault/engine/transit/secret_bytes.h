/*
 * secret_bytes: a few bytes of key material with memory of their own, zeroed when they go.
 *
 * They lie in locked memory while this room's share of it lasts: the pool also holds the barrier's
 * keys, which must always find a place, so many transit keys may not use it up. Past the share they
 * lie on the heap and are zeroed all the same.
 */
#ifndef VAULT_ENGINE_TRANSIT_SECRET_BYTES_H
#define VAULT_ENGINE_TRANSIT_SECRET_BYTES_H

#include "base/slice.h"

#define SECRET_LOCKED_MAX (96 * 1024) /* of LOCKED_POOL_BYTES; some 1500 keys of 32 + 32 bytes */

struct secret_bytes {
    uint8_t *p; /* NULL: nothing held */
    size_t n;
    bool locked;
};

/* A copy of s; what was held is cleared first. Thread-safe between different objects. */
void secret_set(struct secret_bytes *b, struct slice s);
/* Zeroes and frees; nothing held is fine. */
void secret_clear(struct secret_bytes *b);
static inline struct slice secret_slice(const struct secret_bytes *b)
{
    return slice_of(b->p, b->n);
}

#endif
