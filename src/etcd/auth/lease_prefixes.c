#include "etcd/auth/lease_prefixes.h"

#include <pthread.h>

#include "base/util.h"

#define SLOT_BITS 12 /* 4,096 leases in 512 KiB, of which only what is used takes memory */

struct slot {
    int64_t lease; /* 0: free */
    struct lease_prefix prefix;
};

struct lease_prefixes {
    pthread_mutex_t lock;
    struct slot *slots; /* NULL until something is learned */
};

struct lease_prefixes *lease_prefixes_new(void)
{
    struct lease_prefixes *t = xcalloc(1, sizeof *t);

    pthread_mutex_init(&t->lock, NULL);
    return t;
}

void lease_prefixes_free(struct lease_prefixes *t)
{
    if (!t)
        return;
    pthread_mutex_destroy(&t->lock);
    free(t->slots);
    free(t);
}

void lease_prefixes_clear(struct lease_prefixes *t)
{
    pthread_mutex_lock(&t->lock);
    free(take_ptr(&t->slots));
    pthread_mutex_unlock(&t->lock);
}

/* Fibonacci hashing: clients' own ids are often 1, 2, 3. */
static size_t place_of(int64_t lease)
{
    return (size_t)((uint64_t)lease * 0x9e3779b97f4a7c15ULL >> (64 - SLOT_BITS));
}

static struct lease_prefix *find(struct lease_prefixes *t, int64_t lease)
{
    struct slot *s = t->slots && lease ? &t->slots[place_of(lease)] : NULL;

    return s && s->lease == lease ? &s->prefix : NULL;
}

static void shorten(struct lease_prefix *p, struct slice key)
{
    uint8_t n = 0;

    while (n < p->n && n < key.n && p->bytes[n] == key.p[n])
        n++;
    p->n = n;
}

void lease_prefixes_learn(struct lease_prefixes *t, int64_t lease, const struct slice *keys,
                          size_t n)
{
    struct slot s = {lease, {(uint8_t)MIN(keys[0].n, (size_t)LEASE_PREFIX_MAX)}};

    if (s.prefix.n)
        memcpy(s.prefix.bytes, keys[0].p, s.prefix.n);
    for (size_t i = 1; i < n; i++)
        shorten(&s.prefix, keys[i]);
    pthread_mutex_lock(&t->lock);
    if (!t->slots)
        t->slots = xcalloc((size_t)1 << SLOT_BITS, sizeof *t->slots);
    t->slots[place_of(lease)] = s;
    pthread_mutex_unlock(&t->lock);
}

void lease_prefixes_attach(struct lease_prefixes *t, int64_t lease, struct slice key)
{
    pthread_mutex_lock(&t->lock);
    struct lease_prefix *p = find(t, lease);
    if (p)
        shorten(p, key);
    pthread_mutex_unlock(&t->lock);
}

bool lease_prefixes_get(struct lease_prefixes *t, int64_t lease, struct lease_prefix *ret)
{
    pthread_mutex_lock(&t->lock);
    const struct lease_prefix *p = find(t, lease);
    if (p)
        *ret = *p;
    pthread_mutex_unlock(&t->lock);
    return p != NULL;
}
