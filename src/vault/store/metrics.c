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
};
static const char *const count_names[METRIC_COUNTS] = {
    [COUNT_AUDIT_REQUEST_FAILURE] = "audit.log_request_failure",
    [COUNT_AUDIT_RESPONSE_FAILURE] = "audit.log_response_failure",
    [COUNT_CACHE_HIT] = "cache.hit",
    [COUNT_CACHE_MISS] = "cache.miss",
    [COUNT_QUOTA_VIOLATION] = "quota.rate_limit.violation",
    [COUNT_SEAL_ENCRYPT] = "seal.encrypt",
    [COUNT_SEAL_ENCRYPT_ERROR] = "seal.encrypt.error",
    [COUNT_SEAL_DECRYPT] = "seal.decrypt",
    [COUNT_SEAL_DECRYPT_ERROR] = "seal.decrypt.error",
};

/* The lock is nearly always free: it is there for the reader, and for threads past PARTS. */
static struct part {
    _Alignas(64) pthread_mutex_t lock;
    struct metric_sample times[METRIC_TIMES];
    _Atomic uint64_t counts[METRIC_COUNTS];
} parts[PARTS] = {[0 ... PARTS - 1] = {.lock = PTHREAD_MUTEX_INITIALIZER}};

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

static void add_sample(struct metric_sample *to, const struct metric_sample *s)
{
    if (!s->count)
        return;
    to->min = to->count ? MIN(to->min, s->min) : s->min;
    to->max = MAX(to->max, s->max);
    to->count += s->count;
    to->sum += s->sum;
    to->sum_of_squares += s->sum_of_squares;
}

void metric_timer_end(struct metric_timer *t)
{
    struct part *p = part_of_thread();
    double ms = (double)(clock_mono_ns(&clock_system) - t->began_ns) / NS_PER_MS;
    struct metric_sample one = {1, ms, ms * ms, ms, ms};

    pthread_mutex_lock(&p->lock);
    add_sample(&p->times[t->what], &one);
    pthread_mutex_unlock(&p->lock);
}

const char *metric_time_name(enum metric_time what)
{
    return time_names[what];
}

const char *metric_count_name(enum metric_count what)
{
    return count_names[what];
}

struct metric_sample metric_time_read(enum metric_time what)
{
    struct metric_sample all = {0};

    for (size_t i = 0; i < PARTS; i++) {
        pthread_mutex_lock(&parts[i].lock);
        add_sample(&all, &parts[i].times[what]);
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
