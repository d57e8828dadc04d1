#include "vault/store/metrics.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/util.h"

#define PARTS 64 /* more than threads there usually are; beyond it two share one */

static const char *const time_names[METRIC_TIMES] = {
    [TIME_HANDLE_REQUEST] = "core.handle_request",
    [TIME_HANDLE_LOGIN] = "core.handle_login_request",
    [TIME_CHECK_TOKEN] = "core.check_token",
    [TIME_AUDIT_REQUEST] = "audit.log_request",
    [TIME_AUDIT_RESPONSE] = "audit.log_response",
    [TIME_BARRIER_GET] = "barrier.get",
    [TIME_BARRIER_PUT] = "barrier.put",
    [TIME_BARRIER_LIST] = "barrier.list",
    [TIME_BARRIER_DELETE] = "barrier.delete",
    [TIME_TOKEN_CREATE] = "token.create",
    [TIME_LEASE_REGISTER] = "expire.register",
    [TIME_SEAL_ENCRYPT] = "seal.encrypt.time",
    [TIME_SEAL_DECRYPT] = "seal.decrypt.time",
    [TIME_TOKEN_LOOKUP] = "token.lookup",
    [TIME_TOKEN_STORE] = "token.store",
    [TIME_TOKEN_REVOKE] = "token.revoke-tree",
    [TIME_LEASE_REGISTER_TOKEN] = "expire.register-auth",
    [TIME_LEASE_RENEW] = "expire.renew",
    [TIME_LEASE_RENEW_TOKEN] = "expire.renew-token",
    [TIME_LEASE_REVOKE] = "expire.revoke",
    [TIME_POLICY_GET] = "policy.get_policy",
    [TIME_POLICY_SET] = "policy.set_policy",
    [TIME_POST_UNSEAL] = "core.post_unseal",
    [TIME_STEP_DOWN] = "core.step_down",
    [TIME_LEADERSHIP_LOST] = "core.leadership_lost",
    [TIME_LEADERSHIP_FAILED] = "core.leadership_setup_failed",
    [TIME_FORWARD] = "ha.rpc.client.forward",
    [TIME_RAFT_COMMIT] = "raft.commitTime",
    [TIME_RAFT_CONTACT] = "raft.leader.lastContact",
};
static const char *const count_names[METRIC_COUNTS] = {
    [COUNT_AUDIT_REQUEST_FAILURE] = "audit.log_request_failure",
    [COUNT_AUDIT_RESPONSE_FAILURE] = "audit.log_response_failure",
    [COUNT_CACHE_HIT] = "cache.hit",
    [COUNT_CACHE_MISS] = "cache.miss",
    [COUNT_CACHE_WRITE] = "cache.write",
    [COUNT_CACHE_DELETE] = "cache.delete",
    [COUNT_SEAL_ENCRYPT] = "seal.encrypt",
    [COUNT_SEAL_ENCRYPT_ERROR] = "seal.encrypt.error",
    [COUNT_SEAL_DECRYPT] = "seal.decrypt",
    [COUNT_SEAL_DECRYPT_ERROR] = "seal.decrypt.error",
    [COUNT_ROOT_TOKEN] = "token.create_root",
    [COUNT_FORWARD_ERROR] = "ha.rpc.client.forward.errors",
    [COUNT_RAFT_APPLY] = "raft.apply",
    [COUNT_RAFT_CANDIDATE] = "raft.state.candidate",
    [COUNT_RAFT_FOLLOWER] = "raft.state.follower",
    [COUNT_RAFT_LEADER] = "raft.state.leader",
};

/* The lock is nearly always free: it is there for the reader, and for threads past PARTS. */
static struct part {
    _Alignas(64) pthread_mutex_t lock;
    struct summary *times[METRIC_TIMES];
    _Atomic uint64_t counts[METRIC_COUNTS];
} parts[PARTS] = {[0 ... PARTS - 1] = {.lock = PTHREAD_MUTEX_INITIALIZER}};

struct series_set metric_counters = SERIES_SET_INIT, metric_mount_timers = SERIES_SET_INIT;

static _Atomic uint64_t responses[METRIC_STATUSES];
static _Atomic unsigned threads;
static _Thread_local struct part *own;

static struct part *part_of_thread(void)
{
    if (!own)
        own = &parts[atomic_fetch_add(&threads, 1) % PARTS];
    return own;
}

void metric_add(enum metric_count what)
{
    atomic_fetch_add_explicit(&part_of_thread()->counts[what], 1, memory_order_relaxed);
}

struct metric_timer metric_timer_begin(enum metric_time what)
{
    return (struct metric_timer){what, clock_mono_ns(&clock_system)};
}

static void observe(enum metric_time what, uint64_t duration_ns, uint64_t now_ns)
{
    struct part *p = part_of_thread();

    pthread_mutex_lock(&p->lock);
    p->times[what] = p->times[what] ?: xcalloc(1, sizeof(struct summary));
    summary_observe(p->times[what], duration_ns, now_ns);
    pthread_mutex_unlock(&p->lock);
}

void metric_observe(enum metric_time what, uint64_t duration_ns)
{
    observe(what, duration_ns, clock_mono_ns(&clock_system));
}

void metric_timer_end(struct metric_timer *t)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);

    observe(t->what, now_ns - t->began_ns, now_ns);
}

void metric_add_response(int status)
{
    if (status > 0 && status < METRIC_STATUSES)
        atomic_fetch_add_explicit(&responses[status], 1, memory_order_relaxed);
}

uint64_t metric_responses_read(int status)
{
    return responses[status];
}

const char *metric_ttl_label(int64_t ttl_s)
{
    static const struct {
        int64_t minutes;
        const char *label;
    } bounds[] = {{1, "1m"},    {10, "10m"},  {20, "20m"},   {60, "1h"},    {120, "2h"},
                  {1440, "1d"}, {2880, "2d"}, {10080, "7d"}, {43200, "30d"}};

    for (size_t i = 0; ttl_s && i < ARRAY_LEN(bounds); i++)
        if (ttl_s <= 60 * bounds[i].minutes)
            return bounds[i].label;
    return "+Inf";
}

const char *metric_time_name(enum metric_time what)
{
    return time_names[what];
}

const char *metric_count_name(enum metric_count what)
{
    return count_names[what];
}

struct summary metric_time_read(enum metric_time what)
{
    const uint64_t now_ns = clock_mono_ns(&clock_system);
    struct summary all = {0};

    for (size_t i = 0; i < PARTS; i++) {
        pthread_mutex_lock(&parts[i].lock);
        if (parts[i].times[what])
            summary_merge(&all, parts[i].times[what], now_ns);
        pthread_mutex_unlock(&parts[i].lock);
    }
    return all;
}

uint64_t metric_count_read(enum metric_count what)
{
    uint64_t n = 0;

    for (size_t i = 0; i < PARTS; i++)
        n += atomic_load_explicit(&parts[i].counts[what], memory_order_relaxed);
    return n;
}
