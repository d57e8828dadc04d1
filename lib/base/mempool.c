#include "base/mempool.h"

#include <stddef.h>

#define CLASS_BYTES 32u
#define CLASSES     (MEMPOOL_BLOCK_MAX / CLASS_BYTES)

#ifdef __SANITIZE_ADDRESS__
#define KEEPS false
#else
#define KEEPS true
#endif

/* In front of each block; as large as malloc's alignment. */
struct head {
    _Alignas(
        max_align_t) size_t room; /* bytes of the block; past MEMPOOL_BLOCK_MAX: malloc's own */
    struct head *next;            /* while kept */
};

struct mempool {
    struct head *kept[CLASSES];
    size_t kept_bytes, keep_max;
    size_t taken; /* blocks out */
    bool wipe;
};

struct mempool *mempool_new(size_t keep_bytes, bool wipe)
{
    struct mempool *p = xcalloc(1, sizeof *p);

    p->keep_max = KEEPS ? keep_bytes : 0;
    p->wipe = wipe;
    return p;
}

void mempool_free(struct mempool *p)
{
    if (!p)
        return;
    assert(p->taken == 0);
    for (size_t i = 0; i < CLASSES; i++) {
        for (struct head *h = p->kept[i], *next; h; h = next) {
            next = h->next;
            free(h);
        }
    }
    free(p);
}

/* Of a block with room bytes, at most MEMPOOL_BLOCK_MAX. */
static struct head **kept_like(struct mempool *p, size_t room)
{
    return &p->kept[room / CLASS_BYTES - 1];
}

static size_t room_for(size_t n)
{
    if (n > MEMPOOL_BLOCK_MAX)
        return n;
    return n ? (n + CLASS_BYTES - 1) / CLASS_BYTES * CLASS_BYTES : CLASS_BYTES;
}

void *mempool_take(struct mempool *p, size_t n)
{
    size_t room = room_for(n);
    struct head **kept = room <= MEMPOOL_BLOCK_MAX ? kept_like(p, room) : NULL;
    struct head *h;

    if (kept && *kept) {
        h = *kept;
        *kept = h->next;
        p->kept_bytes -= room;
    } else {
        if (room > SIZE_MAX - sizeof *h || !(h = malloc(sizeof *h + room)))
            return NULL;
        h->room = room;
    }
    p->taken++;
    return h + 1;
}

void *mempool_take_zeroed(struct mempool *p, size_t count, size_t size)
{
    size_t n;

    if (__builtin_mul_overflow(count, size, &n))
        return NULL;
    void *block = mempool_take(p, n);
    return block ? memset(block, 0, n) : NULL;
}

void mempool_give(struct mempool *p, void *block)
{
    if (!block)
        return;
    struct head *h = (struct head *)block - 1;
    p->taken--;
    if (h->room > MEMPOOL_BLOCK_MAX || p->kept_bytes + h->room > p->keep_max) {
        free(h);
        return;
    }
    if (p->wipe)
        explicit_bzero(block, h->room);
    struct head **kept = kept_like(p, h->room);
    p->kept_bytes += h->room;
    h->next = *kept;
    *kept = h;
}

void *mempool_resize(struct mempool *p, void *block, size_t n)
{
    if (!block)
        return mempool_take(p, n);
    size_t had = ((struct head *)block - 1)->room;
    if (room_for(n) == had)
        return block;
    void *new = mempool_take(p, n);
    if (!new)
        return NULL;
    memcpy(new, block, MIN(had, n));
    mempool_give(p, block);
    return new;
}

bool mempool_wipes(const struct mempool *p)
{
    return p->wipe;
}
