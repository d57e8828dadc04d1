/*
 * stats: the round trips of one frontend, server or circuit breaker in the recent past.
 */
#ifndef VULCAND_STATS_STATS_H
#define VULCAND_STATS_STATS_H

#include "base/util.h"

#define STATS_PERIOD_S  10 /* The counters cover this many seconds, as the original's do. */
#define STATS_CODES_MAX 32 /* Different status codes that are counted; a backend uses a few. */
#define STATS_QUANTILES 5

/* 50, 75, 95, 99 and 99.9 percent. */
extern const double stats_quantiles[STATS_QUANTILES];

/* What the API calls RoundTripStats. */
struct stats_summary {
    uint64_t total;
    uint64_t net_errors; /* responses with the status 502 or 504 */
    struct {
        int code;
        uint64_t count;
    } codes[STATS_CODES_MAX]; /* in ascending order, and none with a count of 0 */
    size_t n_codes;
    uint64_t latency_ns[STATS_QUANTILES]; /* at each of stats_quantiles */
};

#endif
