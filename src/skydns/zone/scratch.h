/*
 * scratch: the memory of one query. Its arena has no maximum of its own, because the limits on a
 * query's work bound what is taken from it. As with xmalloc, the process ends if memory is gone.
 */
#ifndef SKYDNS_SCRATCH_H
#define SKYDNS_SCRATCH_H

#include "wire/dns/message.h"

static inline void scratch_init(struct arena *a)
{
    arena_init(a, SIZE_MAX / 2);
}
static inline void *scratch_alloc(struct arena *a, size_t n)
{
    void *p = arena_alloc(a, n);

    if (!p)
        abort();
    return p;
}
static inline struct slice scratch_copy(struct arena *a, struct slice s)
{
    return s.n ? slice_of(memcpy(scratch_alloc(a, s.n), s.p, s.n), s.n) : SLICE_EMPTY;
}
/* Appends a record of the class IN. Its name and data are not copied. */
static inline void scratch_add(struct arena *a, struct dns_records *to, struct slice name,
                               uint16_t type, uint32_t ttl, struct slice data)
{
    if (dns_records_add(a, to, (struct dns_record){name, data, ttl, type, DNS_IN}) < 0)
        abort();
}

#endif
