/*
 * metrics: how often and how long, since the process began: for sys/metrics.
 *
 * Counting costs some nanoseconds: each thread adds to a part of its own, and who asks adds the
 * parts up. Any thread, any room of vault; no names but those of the table, which are upstream's
 * where upstream has one.
 */
#ifndef VAULT_STORE_METRICS_H
#define VAULT_STORE_METRICS_H

#include <stddef.h>
#include <stdint.h>

enum metric_time {
    TIME_HANDLE_REQUEST,
    TIME_HANDLE_LOGIN,
    TIME_CHECK_TOKEN,
    TIME_AUDIT_REQUEST,
    TIME_AUDIT_RESPONSE,
    TIME_BARRIER_GET,
    TIME_BARRIER_PUT,
    TIME_BARRIER_LIST,
    TIME_BARRIER_DELETE,
    TIME_TOKEN_CREATE,
    TIME_LEASE_REGISTER,
    TIME_SEAL_ENCRYPT,
    TIME_SEAL_DECRYPT,
    METRIC_TIMES
};

enum metric_count {
    COUNT_AUDIT_REQUEST_FAILURE,
    COUNT_AUDIT_RESPONSE_FAILURE,
    COUNT_CACHE_HIT,
    COUNT_CACHE_MISS,
    COUNT_QUOTA_VIOLATION,
    COUNT_SEAL_ENCRYPT,
    COUNT_SEAL_ENCRYPT_ERROR,
    COUNT_SEAL_DECRYPT,
    COUNT_SEAL_DECRYPT_ERROR,
    METRIC_COUNTS
};

/* Durations in milliseconds. */
struct metric_sample {
    uint64_t count;
    double sum, sum_of_squares, min, max;
};

void metric_add(enum metric_count what);
/* For a scope, left by whichever way: METRIC_TIMED(TIME_BARRIER_GET); */
struct metric_timer {
    enum metric_time what;
    uint64_t began_ns;
};
struct metric_timer metric_timer_begin(enum metric_time what);
void metric_timer_end(struct metric_timer *t);
#define METRIC_TIMED(what_)                                                                        \
    struct metric_timer metric_timer_ __attribute__((cleanup(metric_timer_end))) =                 \
        metric_timer_begin(what_)

/* "core.handle_request": without the "vault." before it. */
const char *metric_time_name(enum metric_time what);
const char *metric_count_name(enum metric_count what);
struct metric_sample metric_time_read(enum metric_time what);
uint64_t metric_count_read(enum metric_count what);

#endif
