#include "io/pool.h"

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>

#include "base/util.h"

struct worker {
    struct pool *pool;
    struct lane *lane;
    pthread_t thread;
    sem_t wake;
    struct worker *next_idle;
};

struct queue {
    struct pool_job *first, **last;
};

struct lane {
    struct queue waiting;
    struct worker *idle; /* the one that ran last first: its stack is still in the cache */
    unsigned active, active_max;
    unsigned n, n_max; /* started; to start at most */
    struct worker workers[POOL_THREADS_MAX];
};

struct pool {
    uv_async_t async;
    struct queue gathered; /* the loop's own, until the kick */
    unsigned ngathered;
    size_t length;
    bool draining;
    pthread_mutex_t lock;
    struct worker *to_wake; /* These, and the loop, are woken when the lock is released. */
    bool wakes_loop;
    struct queue finished;
    unsigned open; /* jobs handed over and not finished, also those put aside */
    struct lane lanes[POOL_LANES];
    bool stopping;
    void (*closed)(void *ctx);
    void *closed_ctx;
};

static _Thread_local struct worker *self;

static void queue_init(struct queue *q)
{
    q->first = NULL;
    q->last = &q->first;
}

static void queue_push(struct queue *q, struct pool_job *j)
{
    j->next = NULL;
    *q->last = j;
    q->last = &j->next;
}

static struct pool_job *queue_pop(struct queue *q)
{
    struct pool_job *j = q->first;

    if (j && !(q->first = j->next))
        q->last = &q->first;
    return j;
}

/* A thread that was woken earlier would find the lock taken, and go to sleep again. */
static void unlock(struct pool *p)
{
    struct worker *w = take_ptr(&p->to_wake), *next;
    const bool wakes_loop = p->wakes_loop;

    p->wakes_loop = false;
    pthread_mutex_unlock(&p->lock);
    if (wakes_loop)
        uv_async_send(&p->async);
    for (; w; w = next) {
        next = w->next_idle;
        sem_post(&w->wake);
    }
}

static void wake_one(struct pool *p, struct lane *l)
{
    struct worker *w = l->idle;

    l->idle = w->next_idle;
    l->active++;
    w->next_idle = p->to_wake;
    p->to_wake = w;
}

static void *work(void *arg);

/* One worker more, which counts as running until it rests. Signals are the loop's. */
static int start_one(struct pool *p, struct lane *l)
{
    struct worker *w = &l->workers[l->n];
    sigset_t all, before;

    w->pool = p;
    w->lane = l;
    sem_init(&w->wake, 0, 0);
    sigfillset(&all);
    sigdelset(&all, SIGBUS); /* these tell of the thread's own faults: base/map_fault.h */
    sigdelset(&all, SIGSEGV);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int r = -pthread_create(&w->thread, NULL, work, w);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (r < 0) {
        sem_destroy(&w->wake);
        return r;
    }
    l->n++;
    l->active++;
    return 0;
}

/* With the lock held: as many workers as may run and have something to do. */
static void wake_some(struct pool *p, struct lane *l)
{
    for (struct pool_job *j = l->waiting.first; j && l->active < l->active_max; j = j->next) {
        if (l->idle)
            wake_one(p, l);
        else if (l->n == l->n_max || start_one(p, l) < 0)
            break; /* who runs now takes it later */
    }
}

static void wake_all(struct pool *p)
{
    for (struct lane *l = p->lanes; l < p->lanes + POOL_LANES; l++)
        while (l->idle)
            wake_one(p, l);
}

static void finish(struct pool *p, struct pool_job *j)
{
    p->wakes_loop = !p->finished.first;
    queue_push(&p->finished, j);
    if (--p->open == 0 && p->stopping)
        wake_all(p);
}

static void enter(struct pool *p, struct pool_job *j)
{
    struct lane *l = &p->lanes[j->lane];

    queue_push(&l->waiting, j);
    wake_some(p, l);
}

/* j has run: whose it is now. One put aside may be running again, or be gone. */
static void settle(struct pool *p, struct pool_job *j, enum pool_next next)
{
    if (next == POOL_RUN_LONG || next == POOL_RUN_SLOW) {
        j->lane = next == POOL_RUN_LONG ? POOL_LONG : POOL_SLOW;
        enter(p, j);
    } else if (next == POOL_DONE) {
        finish(p, j);
    }
}

static void rest(struct pool *p, struct worker *w)
{
    struct lane *l = w->lane;

    l->active--;
    w->next_idle = l->idle;
    l->idle = w;
    unlock(p);
    while (sem_wait(&w->wake) < 0)
        assert(errno == EINTR);
    pthread_mutex_lock(&p->lock);
}

static void *work(void *arg)
{
    struct worker *w = self = arg;
    struct pool *p = w->pool;
    struct lane *l = w->lane;

    pthread_mutex_lock(&p->lock);
    for (;;) {
        struct pool_job *j = l->active <= l->active_max ? queue_pop(&l->waiting) : NULL;
        if (j) {
            unlock(p);
            enum pool_next next = j->run(j);
            pthread_mutex_lock(&p->lock);
            settle(p, j, next);
        } else if (p->stopping && !p->open) {
            break;
        } else {
            rest(p, w);
        }
    }
    unlock(p);
    return NULL;
}

/* The threads are idle, so joining them does not hold up the loop. */
static void stop_if_drained(struct pool *p)
{
    if (p->draining && !p->length)
        pool_stop(p, p->closed, p->closed_ctx);
}

static void call_done(struct pool *p)
{
    struct pool_job *next;

    pthread_mutex_lock(&p->lock);
    struct pool_job *j = p->finished.first;
    queue_init(&p->finished);
    unlock(p);
    for (; j; j = next) {
        next = j->next;
        j->done(j);
        p->length--;
    }
}

static void on_finished(uv_async_t *a)
{
    call_done(a->data);
    stop_if_drained(a->data);
}

int pool_new(uv_loop_t *loop, unsigned threads, unsigned active, struct pool **ret)
{
    struct pool *p = xcalloc(1, sizeof *p);

    assert(threads > 0 && threads <= POOL_THREADS_MAX);
    p->lock = (pthread_mutex_t)PTHREAD_ADAPTIVE_MUTEX_INITIALIZER_NP;
    queue_init(&p->gathered);
    queue_init(&p->finished);
    for (struct lane *l = p->lanes; l < p->lanes + POOL_LANES; l++) {
        queue_init(&l->waiting);
        l->active_max = active ? active : uv_available_parallelism();
        l->n_max = threads;
    }
    int r = uv_async_init(loop, &p->async, on_finished);
    p->async.data = p;
    pthread_mutex_lock(&p->lock);
    if (r == 0)
        r = start_one(p, &p->lanes[POOL_QUICK]);
    unlock(p);
    *ret = p;
    return r;
}

int pool_start(uv_loop_t *loop, size_t threads, struct pool **ret, struct err *e)
{
    const int r = pool_new(loop, (unsigned)threads, (unsigned)threads, ret);

    if (r == 0)
        return 0;
    pool_drain(take_ptr(ret), NULL, NULL);
    return err_set(e, r, "start a thread");
}

static void on_closed(uv_handle_t *h)
{
    struct pool *p = h->data;
    struct pool *drained = p->draining ? p : NULL; /* Any other may be freed by closed. */

    if (p->closed)
        p->closed(p->closed_ctx);
    pool_free(drained);
}

/* More may be started until the last job is finished. */
static unsigned threads_of(struct pool *p, const struct lane *l)
{
    pthread_mutex_lock(&p->lock);
    unsigned n = l->n;
    unlock(p);
    return n;
}

void pool_stop(struct pool *p, void (*closed)(void *ctx), void *ctx)
{
    pool_kick(p);
    pthread_mutex_lock(&p->lock);
    p->stopping = true;
    if (p->open == 0)
        wake_all(p);
    unlock(p);
    for (struct lane *l = p->lanes; l < p->lanes + POOL_LANES; l++)
        for (unsigned i = 0; i < threads_of(p, l); i++)
            pthread_join(l->workers[i].thread, NULL);
    call_done(p);
    p->closed = closed;
    p->closed_ctx = ctx;
    uv_close((uv_handle_t *)&p->async, on_closed);
}

void pool_drain(struct pool *p, void (*closed)(void *ctx), void *ctx)
{
    p->draining = true;
    p->closed = closed;
    p->closed_ctx = ctx;
    stop_if_drained(p);
}

void pool_free(struct pool *p)
{
    if (!p)
        return;
    for (struct lane *l = p->lanes; l < p->lanes + POOL_LANES; l++)
        for (unsigned i = 0; i < l->n; i++)
            sem_destroy(&l->workers[i].wake);
    pthread_mutex_destroy(&p->lock);
    free(p);
}

void pool_submit(struct pool *p, struct pool_job *j)
{
    assert(!p->draining);
    p->length++;
    j->pool = p;
    queue_push(&p->gathered, j);
    p->ngathered++;
}

void pool_kick(struct pool *p)
{
    struct pool_job *j;

    if (!p->ngathered)
        return;
    pthread_mutex_lock(&p->lock);
    p->open += p->ngathered;
    while ((j = queue_pop(&p->gathered)))
        queue_push(&p->lanes[j->lane].waiting, j);
    for (struct lane *l = p->lanes; l < p->lanes + POOL_LANES; l++)
        wake_some(p, l);
    unlock(p);
    p->ngathered = 0;
}

void pool_add(struct pool *p, struct pool_job *j)
{
    pool_submit(p, j);
    pool_kick(p);
}

size_t pool_length(const struct pool *p)
{
    return p->length;
}

void pool_resume(struct pool_job *j)
{
    struct pool *p = j->pool;

    pthread_mutex_lock(&p->lock);
    enter(p, j);
    unlock(p);
}

size_t pool_thread_index(void)
{
    return (size_t)(self - self->lane->workers);
}

void pool_wait(void *pool, bool begin)
{
    struct pool *p = pool;

    if (!self || self->pool != p)
        return;
    pthread_mutex_lock(&p->lock);
    if (begin) {
        self->lane->active--;
        wake_some(p, self->lane);
    } else {
        self->lane->active++; /* at once: what it holds must not wait for others */
    }
    unlock(p);
}
