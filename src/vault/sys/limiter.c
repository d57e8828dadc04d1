#include "vault/sys/limiter.h"

#include "base/util.h"

struct bucket {
    uint64_t caller;
    uint64_t began_ns, used;
    uint64_t blocked_until_ns; /* 0: not blocked */
    bool taken;
};

struct limiter {
    struct bucket sets[LIMITER_SETS][LIMITER_WAYS];
};

struct limiter *limiter_new(void)
{
    return xcalloc(1, sizeof(struct limiter));
}

void limiter_free(struct limiter *l)
{
    free(l);
}

/* The caller's, or the place of the one longest in its set. */
static struct bucket *find(struct limiter *l, uint64_t caller, uint64_t now_ns)
{
    struct bucket *set = l->sets[caller % LIMITER_SETS], *place = set;

    for (size_t i = 0; i < LIMITER_WAYS; i++) {
        if (set[i].taken && set[i].caller == caller)
            return &set[i];
        if (!set[i].taken || (place->taken && set[i].began_ns < place->began_ns))
            place = &set[i];
    }
    *place = (struct bucket){.caller = caller, .began_ns = now_ns, .taken = true};
    return place;
}

struct limit_verdict limiter_take(struct limiter *l, uint64_t caller, const struct limit *limit,
                                  uint64_t now_ns)
{
    struct bucket *b = find(l, caller, now_ns);

    assert(limit->rate && limit->interval_ns);
    now_ns = MAX(now_ns, b->began_ns);
    if (b->blocked_until_ns > now_ns)
        return (struct limit_verdict){.wait_ns = b->blocked_until_ns - now_ns};
    if (b->blocked_until_ns || now_ns - b->began_ns >= limit->interval_ns)
        *b = (struct bucket){.caller = caller, .began_ns = now_ns, .taken = true};
    uint64_t left_ns = b->began_ns + limit->interval_ns - now_ns;
    if (b->used < limit->rate) {
        b->used++;
        return (struct limit_verdict){true, limit->rate - b->used, left_ns};
    }
    if (limit->block_ns) {
        b->blocked_until_ns = now_ns + limit->block_ns;
        left_ns = limit->block_ns;
    }
    return (struct limit_verdict){.wait_ns = left_ns};
}
