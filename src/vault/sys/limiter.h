/*
 * limiter: so many calls in an interval, for each of many callers. Pure: time is an argument.
 *
 * A caller's interval begins with its first call; within it `rate` calls are allowed, and with the
 * next the count begins anew. One call too many, where there is a block time, and nothing is
 * allowed until that has passed. Callers are told apart by a 64-bit number (a keyed hash of who
 * they are).
 *
 * Memory is bounded: LIMITER_SETS x LIMITER_WAYS callers. Past that the one of its set whose
 * interval is oldest is forgotten, and begins anew if it comes back: many callers can wash out a
 * count, never keep somebody else from calling.
 */
#ifndef VAULT_SYS_LIMITER_H
#define VAULT_SYS_LIMITER_H

#include <stdbool.h>
#include <stdint.h>

#define LIMITER_SETS 8192 /* with 4 ways: 32768 callers at a time, in a megabyte */
#define LIMITER_WAYS 4

struct limit {
    uint64_t rate; /* calls in an interval, at least 1 */
    uint64_t interval_ns;
    uint64_t block_ns; /* 0: none */
};
struct limit_verdict {
    bool allowed;
    uint64_t remaining; /* calls in this interval */
    uint64_t wait_ns;   /* until the next interval, or the end of the block */
};

struct limiter;
struct limiter *limiter_new(void);
void limiter_free(struct limiter *l);
/* Not for two threads at once. now_ns may go back, as when a thread has waited for a lock. */
struct limit_verdict limiter_take(struct limiter *l, uint64_t caller, const struct limit *limit,
                                  uint64_t now_ns);

#endif
