/*
 * metrics: how often and how long, since the process began: for sys/metrics.
 *
 * Counting costs some nanoseconds: each thread adds to a part of its own, and who asks adds the
 * parts up. Any thread, any room of vault; no names but those of the table, which are upstream's
 * where upstream has one.
 */
#ifndef VAULT_STORE_METRICS_H
#define VAULT_STORE_METRICS_H

#include "vault/store/series.h"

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
    TIME_TOKEN_LOOKUP,
    TIME_TOKEN_STORE,
    TIME_TOKEN_REVOKE,
    TIME_LEASE_REGISTER_TOKEN,
    TIME_LEASE_RENEW,
    TIME_LEASE_RENEW_TOKEN,
    TIME_LEASE_REVOKE,
    TIME_POLICY_GET,
    TIME_POLICY_SET,
    TIME_POST_UNSEAL,
    TIME_STEP_DOWN,
    TIME_LEADERSHIP_LOST,
    TIME_LEADERSHIP_FAILED,
    TIME_FORWARD,
    TIME_RAFT_COMMIT,
    TIME_RAFT_CONTACT,
    METRIC_TIMES
};

enum metric_count {
    COUNT_AUDIT_REQUEST_FAILURE,
    COUNT_AUDIT_RESPONSE_FAILURE,
    COUNT_CACHE_HIT,
    COUNT_CACHE_MISS,
    COUNT_CACHE_WRITE,
    COUNT_CACHE_DELETE,
    COUNT_SEAL_ENCRYPT,
    COUNT_SEAL_ENCRYPT_ERROR,
    COUNT_SEAL_DECRYPT,
    COUNT_SEAL_DECRYPT_ERROR,
    COUNT_ROOT_TOKEN,
    COUNT_FORWARD_ERROR,
    COUNT_RAFT_APPLY,
    COUNT_RAFT_CANDIDATE,
    COUNT_RAFT_FOLLOWER,
    COUNT_RAFT_LEADER,
    METRIC_COUNTS
};

/* Counters with labels, and the timers of mounts. Many mounts must not crowd out the counters. */
extern struct series_set metric_counters, metric_mount_timers;

/* Returns Vault's label creation_ttl for a TTL, where 0 means none. */
const char *metric_ttl_label(int64_t ttl_s);
void metric_add_response(int status);
void metric_observe(enum metric_time what, uint64_t duration_ns);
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
struct summary metric_time_read(enum metric_time what);
uint64_t metric_count_read(enum metric_count what);
#define METRIC_STATUSES 600
uint64_t metric_responses_read(int status);

#endif
