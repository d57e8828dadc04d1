#include "etcd/server/passwords.h"

#include <pthread.h>
#include <time.h>

#include "base/clock.h"
#include "base/err.h"
#include "base/list.h"
#include "crypto/bcrypt.h"

#define THREADS_MAX 8  /* one for each processor, up to this: 150 logins a second at cost 10 */
#define HASH_MAX    64 /* one has 60 characters */

/* The threads keep the normal priority, because a lower one would also make a client wait for every
 * other program on the machine. They give way only to the loop: while logins queue up and the loop
 * is busy, the threads that would take the last processors rest between two hashes. */
#define PROCESSORS_KEPT 2 /* for the loop, and the log's thread or the kernel's network code */
#define REST_TIMES      9 /* as long as the hash has computed */
#define BUSY_PART       3 /* the loop is busy when it computes for a third of the time */
#define LOOK_NS         (20 * NS_PER_MS) /* over which that is measured */

struct password_job {
    struct list link; /* in waiting or finished; in neither while it is computed */
    bool is_check, is_waiting;
    uint8_t password[BCRYPT_PASS_MAX], hash[HASH_MAX];
    size_t password_n, hash_n;
    int code;
    password_done *done; /* NULL: canceled. Only the loop looks at it */
    void *ctx;
};

struct passwords {
    unsigned cost;
    uv_async_t has_finished;
    uv_thread_t threads[THREADS_MAX];
    size_t n_threads;
    clockid_t loop_clock; /* its processor time */
    bool knows_loop;

    uv_mutex_t lock; /* guards the rest, and is_waiting */
    uv_cond_t has_work, stops;
    size_t n_begun; /* threads */
    struct list waiting, finished;
    size_t n_waiting;
    bool stop;
};

static void job_free(struct password_job *j)
{
    explicit_bzero(j, sizeof *j);
    free(j);
}

static void end_waiting(struct passwords *p, struct password_job *j)
{
    list_del(&j->link);
    j->is_waiting = false;
    p->n_waiting--;
}

/* --- in the threads --- */

static int compute(struct password_job *j, unsigned cost)
{
    struct slice password = slice_of(j->password, j->password_n);
    struct slice hash = slice_of(j->hash, j->hash_n);
    struct arena a;

    if (j->is_check && bcrypt_is_hash(hash))
        return bcrypt_check(password, hash) ? 0 : ERR_AUTH_FAILED;
    arena_init(&a, 2 * HASH_MAX);
    bool made = bcrypt_hash(&a, password, cost, &hash) == 0 && hash.p && hash.n <= HASH_MAX;
    if (made)
        memcpy(j->hash, hash.p, j->hash_n = hash.n);
    arena_deinit(&a);
    return j->is_check ? ERR_AUTH_FAILED : made ? 0 : ERR_INTERNAL;
}

static uint64_t computed_ns(clockid_t clock)
{
    struct timespec t = {0};

    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* Of the loop. */
struct look {
    uint64_t at_ns, computed_ns;
    bool busy; /* between the last two */
};

static bool loop_is_busy(const struct passwords *p, struct look *last)
{
    struct look now = {uv_hrtime()};

    if (now.at_ns - last->at_ns < LOOK_NS)
        return last->busy;
    now.computed_ns = computed_ns(p->loop_clock);
    now.busy = (now.computed_ns - last->computed_ns) * BUSY_PART > now.at_ns - last->at_ns;
    *last = now;
    return now.busy;
}

/* With the lock. */
static void give_way(struct passwords *p, struct look *last, uint64_t hashed_ns)
{
    uint64_t now_ns, until_ns = uv_hrtime() + REST_TIMES * hashed_ns;

    while (!p->stop && p->n_waiting && (now_ns = uv_hrtime()) < until_ns && loop_is_busy(p, last))
        (void)uv_cond_timedwait(&p->stops, &p->lock, MIN(until_ns - now_ns, (uint64_t)LOOK_NS));
}

static void work(void *arg)
{
    struct passwords *p = arg;
    size_t processors = uv_available_parallelism();
    struct look look = {0};

    uv_mutex_lock(&p->lock);
    bool gives_way = p->knows_loop && ++p->n_begun + PROCESSORS_KEPT > processors;
    while (!p->stop) {
        if (list_empty(&p->waiting)) {
            uv_cond_wait(&p->has_work, &p->lock);
            continue;
        }
        struct password_job *j = list_first(&p->waiting, struct password_job, link);
        end_waiting(p, j);
        uv_mutex_unlock(&p->lock);
        uint64_t began_ns = computed_ns(CLOCK_THREAD_CPUTIME_ID);
        j->code = compute(j, p->cost);
        uint64_t hashed_ns = computed_ns(CLOCK_THREAD_CPUTIME_ID) - began_ns;
        uv_mutex_lock(&p->lock);
        list_add_tail(&p->finished, &j->link);
        uv_mutex_unlock(&p->lock);
        uv_async_send(&p->has_finished); /* the loop that it wakes must not find the lock taken */
        uv_mutex_lock(&p->lock);
        if (gives_way)
            give_way(p, &look, hashed_ns);
    }
    uv_mutex_unlock(&p->lock);
}

/* --- on the loop --- */

static void on_finished(uv_async_t *async)
{
    struct passwords *p = async->data;
    struct list finished = LIST_INIT(finished);

    uv_mutex_lock(&p->lock);
    list_splice_tail(&finished, &p->finished);
    uv_mutex_unlock(&p->lock);
    list_for_each (it, &finished) {
        struct password_job *j = container_of(it, struct password_job, link);
        if (j->done)
            j->done(j->ctx, j->code, slice_of(j->hash, j->hash_n));
        job_free(j);
    }
}

struct passwords *passwords_new(uv_loop_t *loop, unsigned cost)
{
    struct passwords *p = xcalloc(1, sizeof *p);

    p->cost = cost;
    uv_async_init(loop, &p->has_finished, on_finished);
    p->has_finished.data = p;
    uv_mutex_init(&p->lock);
    uv_cond_init(&p->has_work);
    uv_cond_init(&p->stops);
    p->knows_loop = pthread_getcpuclockid(pthread_self(), &p->loop_clock) == 0;
    list_init(&p->waiting);
    list_init(&p->finished);
    return p;
}

static void on_closed(uv_handle_t *h)
{
    free(h->data);
}

void passwords_close(struct passwords *p)
{
    if (!p)
        return;
    uv_mutex_lock(&p->lock);
    p->stop = true;
    uv_cond_broadcast(&p->has_work);
    uv_cond_broadcast(&p->stops);
    uv_mutex_unlock(&p->lock);
    for (size_t i = 0; i < p->n_threads; i++)
        uv_thread_join(&p->threads[i]);
    list_splice_tail(&p->finished, &p->waiting);
    list_for_each (it, &p->finished)
        job_free(container_of(it, struct password_job, link));
    uv_mutex_destroy(&p->lock);
    uv_cond_destroy(&p->has_work);
    uv_cond_destroy(&p->stops);
    uv_close((uv_handle_t *)&p->has_finished, on_closed);
}

static bool have_threads(struct passwords *p)
{
    size_t want = p->n_threads ? 0 : MIN(uv_available_parallelism(), (unsigned)THREADS_MAX);

    while (p->n_threads < want && uv_thread_create(&p->threads[p->n_threads], work, p) == 0)
        p->n_threads++;
    return p->n_threads > 0;
}

static int submit(struct passwords *p, const struct password_job *job, struct slice password,
                  struct password_job **ret)
{
    if (password.n > BCRYPT_PASS_MAX || (password.n && memchr(password.p, 0, password.n)))
        return ERR_PASSWORD_UNUSABLE;
    if (!have_threads(p))
        return ERR_TOO_MANY_REQUESTS;
    struct password_job *j = xmalloc(sizeof *j);
    *j = *job;
    if (password.n)
        memcpy(j->password, password.p, j->password_n = password.n);
    uv_mutex_lock(&p->lock);
    /* New passwords have as much room again, which logins cannot take. */
    bool fits = p->n_waiting < (j->is_check ? 1u : 2u) * PASSWORDS_WAITING_MAX;
    if (fits) {
        (j->is_check ? list_add_tail : list_add_head)(&p->waiting, &j->link);
        j->is_waiting = true;
        p->n_waiting++;
        uv_cond_signal(&p->has_work);
        *ret = j;
    }
    uv_mutex_unlock(&p->lock);
    if (!fits)
        job_free(j);
    return fits ? 0 : ERR_TOO_MANY_REQUESTS;
}

int passwords_hash(struct passwords *p, struct slice password, password_done *done, void *ctx,
                   struct password_job **ret)
{
    return submit(p, &(struct password_job){.done = done, .ctx = ctx}, password, ret);
}

int passwords_check(struct passwords *p, struct slice password, struct slice hash,
                    password_done *done, void *ctx, struct password_job **ret)
{
    struct password_job job = {.is_check = true, .done = done, .ctx = ctx};

    if (bcrypt_is_hash(hash))
        memcpy(job.hash, hash.p, job.hash_n = hash.n);
    password.n = MIN(password.n, (size_t)BCRYPT_PASS_MAX); /* older etcds took longer ones so */
    return submit(p, &job, password, ret);
}

void passwords_cancel(struct passwords *p, struct password_job *j)
{
    uv_mutex_lock(&p->lock);
    bool was_waiting = j->is_waiting;
    if (was_waiting)
        end_waiting(p, j);
    uv_mutex_unlock(&p->lock);
    j->done = NULL;
    if (was_waiting)
        job_free(j);
}
