#include "vault/engine/transit/secret_bytes.h"

#include <openssl/crypto.h>
#include <stdatomic.h>

#include "base/util.h"
#include "crypto/locked.h"

static atomic_size_t locked_used;

/* Takes n bytes of the share, or gives NULL when it or the pool is used up. */
static void *take_locked(size_t n)
{
    void *p;

    if (atomic_fetch_add(&locked_used, n) + n > SECRET_LOCKED_MAX) {
        atomic_fetch_sub(&locked_used, n);
        return NULL;
    }
    p = locked_alloc(n);
    if (!p)
        atomic_fetch_sub(&locked_used, n);
    return p;
}

void secret_set(struct secret_bytes *b, struct slice s)
{
    secret_clear(b);
    if (s.n == 0)
        return;
    b->p = take_locked(s.n);
    b->locked = b->p != NULL;
    if (!b->p)
        b->p = xmalloc(s.n);
    memcpy(b->p, s.p, s.n);
    b->n = s.n;
}

void secret_clear(struct secret_bytes *b)
{
    if (!b->p)
        return;
    OPENSSL_cleanse(b->p, b->n);
    if (b->locked) {
        locked_free(b->p);
        atomic_fetch_sub(&locked_used, b->n);
    } else {
        free(b->p);
    }
    *b = (struct secret_bytes){0};
}
