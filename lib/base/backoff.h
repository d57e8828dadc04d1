/*
 * backoff: exponential backoff, the growing delay between the attempts of something that fails.
 *
 * The functions are pure. The caller keeps either the last delay or the number of retries, and does
 * the waiting. Delays have whatever unit the caller gives `first` and `max`. No result is above
 * `max`, and no argument makes the arithmetic overflow.
 */
#ifndef BASE_BACKOFF_H
#define BASE_BACKOFF_H

#include <stdint.h>

#include "base/rng.h"

struct backoff {
    uint64_t first;          /* The delay after the first failure. With 0, every delay is 0. */
    uint64_t max;            /* The longest delay. It applies to `first` too. */
    unsigned factor;         /* Each delay is this many times the one before: 2 or more. */
    unsigned jitter_percent; /* The share of a delay that backoff_jitter may take off: 0 to 100. */
};

/* The delay that follows the delay `last`. A `last` of 0 means that nothing has failed yet. */
uint64_t backoff_next(const struct backoff *b, uint64_t last);

/* The delay after `retries` earlier delays: first * factor^retries, or max if that is less. */
uint64_t backoff_delay(const struct backoff *b, uint64_t retries);

/*
 * Shortens `delay` at random, so that clients that failed together do not all retry together. The
 * result is uniform from `delay` less jitter_percent of it, up to but not including `delay`. If
 * that range is empty, the result is `delay` and `rng` is not used. Pass the delay without jitter
 * to backoff_next.
 */
uint64_t backoff_jitter(const struct backoff *b, uint64_t delay, struct rng *rng);

#endif
