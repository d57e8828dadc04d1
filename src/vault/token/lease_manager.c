/*
 * lease_manager: the thread that ends what is due.
 *
 * It sleeps until the head of the index is due or somebody wakes it, buries doomed tokens, ends
 * due tokens (many in one transaction: it is only the store's work), and hands due secrets to a few
 * workers, because an engine may have to wait for a database that is down, and that must not hold
 * up the others.
 *
 * What a worker has in hand stands in a table, so that the head of the index is not handed out
 * twice. The table is memory only: after a crash the index still has everything.
 */
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "vault/core/vault.h"
#include "vault/store/metrics.h"
#include "vault/store/reserve.h"
#include "vault/token/lease_store.h"
#include "vault/token/token_store.h"

#define WORKERS      8  /* revocations that wait for somebody else's database at one time */
#define SHARED       4  /* Once so many are busy, the rest are kept for mounts that have none. */
#define IN_HAND_MAX  80 /* secrets waiting for workers */
#define IN_HAND_EACH 16 /* of them of one mount */
#define LOOK_MAX                                                                                   \
    1024                /* due leases looked at in one round: beyond those of a mount that is slow \
                         */
#define END_MAX     128 /* tokens ended in one transaction */
#define BURY_MAX    16  /* doomed tokens in one transaction */
#define SLEEP_MAX_S 60  /* the wall clock may step */
#define PAUSE_S     1   /* after a failure of the store */
#define PIN_SLOTS   4096 /* Far more than renewals at a time, so leases rarely share one. */

struct task {
    char id[LEASE_ID_MAX + 1]; /* "": free */
    size_t n;
    bool taken;
};

struct lease_manager {
    struct vault *vault;
    pthread_t thread, workers[WORKERS];
    unsigned nworkers;
    unsigned running; /* threads that have not come to their end */
    bool started;
    pthread_mutex_t lock;
    pthread_cond_t wake, work;
    bool stop, woken;
    struct task tasks[IN_HAND_MAX];
    _Atomic uint64_t next_ns; /* what it sleeps for; 0: it does not sleep, UINT64_MAX: nothing */
    struct lease_manager *next_idle;
};

/*
 * Renewals under way. A secret is revoked before the commit that would find the conflict with its
 * renewal. So a renewal pins the lease and then reads the clock, and a worker reads the clock, then
 * the pins, and then the store. One of the two sees the other.
 */

static atomic_uint *pins_of(struct slice id)
{
    static atomic_uint pins[PIN_SLOTS];
    size_t hash = 0;

    for (size_t i = 0; i < id.n; i++)
        hash = hash * 31 + id.p[i];
    return &pins[hash % PIN_SLOTS];
}

static void unpin(void *pins)
{
    atomic_fetch_sub((atomic_uint *)pins, 1);
}

bool lease_manager_pin(struct request *rq, struct slice id, uint64_t expires_ns)
{
    atomic_uint *pins = pins_of(id);

    atomic_fetch_add(pins, 1);
    request_on_undo(rq, unpin, (void *)(uintptr_t)pins);
    request_on_done(rq, unpin, (void *)(uintptr_t)pins);
    return clock_wall_ns(rq->vault->clock) < expires_ns;
}

/* --- workers ------------------------------------------------------------------------------ */

static struct slice task_id(const struct task *t)
{
    return slice_of(t->id, t->n);
}

struct attempt {
    const struct task *task;
    uint64_t began_ns;
    struct err e;
};

static void count_expiration(void *unused)
{
    series_add(&metric_counters, SERIES("expire.lease_expiration", IN_ROOT), 1);
}

static int end_one(struct request *rq, void *ctx)
{
    struct attempt *a = ctx;
    struct lease *l;
    int r = lease_get(rq, task_id(a->task), &l);

    a->e = (struct err){0};
    if (r == -ENOENT)
        return 0;
    /* Renewed in the meantime. */
    if (r == 0 && (l->irrevocable || l->due_ns > a->began_ns))
        return 0;
    request_on_done(rq, count_expiration, NULL);
    return r < 0 ? r : lease_end(rq, l, false, &a->e);
}

static int note_failure(struct request *rq, void *ctx)
{
    struct attempt *a = ctx;

    return lease_end_failed(rq, task_id(a->task), a->e.msg);
}

/* Returns false if nothing could be stored, so that the lease is still due. */
static bool do_task(struct lease_manager *m, const struct task *t)
{
    struct attempt a = {.task = t, .began_ns = clock_wall_ns(m->vault->clock)};

    if (atomic_load(pins_of(task_id(t))))
        return false;
    int r = vault_internal(m->vault, end_one, &a);

    if (r >= 0 || r == ERR_SEALED)
        return true;
    if (r == ERR_NOT_LEADER) /* That does not count against the lease's attempts. */
        return false;
    series_add(&metric_counters, SERIES("expire.lease_expiration.error", IN_ROOT), 1);
    if (!a.e.msg[0])
        err_set(&a.e, r, "revoke");
    /* The id's last segment is no secret, the engine's reason is kept with the lease only: it may
     * quote what the engine was told. */
    log_warn("expiration", "lease could not be revoked, tried again later",
             LOG_STR("lease_id", t->id), LOG_STR("error", err_text(r)));
    r = vault_internal(m->vault, note_failure, &a);
    return r >= 0 || r == ERR_SEALED;
}

/* The first segment of an id stands for its mount: near enough to share workers by. */
static struct slice mount_part(struct slice id)
{
    const uint8_t *slash = id.n ? memchr(id.p, '/', id.n) : NULL;

    return slice_of(id.p, slash ? (size_t)(slash - id.p) : id.n);
}

/* Tasks of the mount of this id, those only that a worker has when taken. */
static unsigned count_of_mount(const struct lease_manager *m, struct slice id, bool taken)
{
    struct slice mount = mount_part(id);
    unsigned n = 0;

    for (size_t i = 0; i < IN_HAND_MAX; i++)
        n += m->tasks[i].n && (m->tasks[i].taken || !taken) &&
             slice_eq(mount_part(task_id(&m->tasks[i])), mount);
    return n;
}

static struct task *next_task(struct lease_manager *m)
{
    unsigned busy = 0;

    for (size_t i = 0; i < IN_HAND_MAX; i++)
        busy += m->tasks[i].taken;
    for (size_t i = 0; i < IN_HAND_MAX; i++) {
        struct task *t = &m->tasks[i];
        if (t->n && !t->taken && (busy < SHARED || !count_of_mount(m, task_id(t), true)))
            return t;
    }
    return NULL;
}

/* What was skipped for want of room comes next; a look at the head for every single one would be
 * most of the work when a million are due. */
static void ask_for_more(struct lease_manager *m, struct slice id)
{
    if (count_of_mount(m, id, false) % (IN_HAND_EACH / 4) != 0)
        return;
    m->woken = true;
    pthread_cond_signal(&m->wake);
}

static void *work(void *ctx)
{
    struct lease_manager *m = ctx;
    struct task *t;

    write_priority_set(WRITE_ESSENTIAL);
    pthread_mutex_lock(&m->lock);
    while (!m->stop) {
        if (!(t = next_task(m))) {
            pthread_cond_wait(&m->work, &m->lock);
            continue;
        }
        t->taken = true;
        pthread_mutex_unlock(&m->lock);
        if (!do_task(m, t))
            poll(NULL, 0, PAUSE_S * 1000);
        pthread_mutex_lock(&m->lock);
        struct task done = *t;
        *t = (struct task){0};
        ask_for_more(m, task_id(&done));
    }
    m->running--;
    pthread_mutex_unlock(&m->lock);
    return NULL;
}

/* --- a round of the manager --------------------------------------------------------------- */

struct round {
    struct lease_manager *m;
    uint64_t next_ns; /* the index's first that is not due yet */
    unsigned ended;   /* tokens, in this transaction */
    bool more;        /* begin again at once */
};

static bool in_hand(const struct lease_manager *m, struct slice id)
{
    for (size_t i = 0; i < IN_HAND_MAX; i++)
        if (m->tasks[i].n && slice_eq(task_id(&m->tasks[i]), id))
            return true;
    return false;
}

/* Whether a worker may be given this one now. */
static bool has_room(struct lease_manager *m, struct slice id)
{
    pthread_mutex_lock(&m->lock);
    bool room = !in_hand(m, id) && count_of_mount(m, id, false) < IN_HAND_EACH;
    pthread_mutex_unlock(&m->lock);
    return room;
}

static void hand_out(struct lease_manager *m, struct slice id)
{
    pthread_mutex_lock(&m->lock);
    for (size_t i = 0; i < IN_HAND_MAX; i++) {
        struct task *t = &m->tasks[i];
        if (t->n)
            continue;
        memcpy(t->id, id.p, id.n);
        t->n = id.n;
        pthread_cond_signal(&m->work);
        break;
    }
    pthread_mutex_unlock(&m->lock);
}

/* Tokens end here, secrets with the workers. */
static int take_due(struct request *rq, struct round *round, struct slice id)
{
    struct err e = {0};
    struct lease *l;

    if (!has_room(round->m, id))
        return 0;
    int r = lease_get(rq, id, &l);
    /* A damaged lease stays due, because nothing else records that its secret may still exist. */
    if (r < 0)
        return r == -ENOENT || token_is_damaged(r) ? 0 : r;
    if (l->due_ns > rq->now_ns)
        return 0;
    if (l->of_token) {
        round->ended++;
        request_on_done(rq, count_expiration, NULL);
        return lease_end(rq, l, false, &e);
    }
    hand_out(round->m, id);
    return 0;
}

static int look_at_head(struct request *rq, void *ctx)
{
    struct round *round = ctx;
    struct json *ids;
    int r = lease_due(rq, rq->now_ns, LOOK_MAX, &ids, &round->next_ns);

    round->ended = 0;
    json_each (id, r == 0 ? ids : NULL) {
        r = take_due(rq, round, id->text);
        if (r < 0 || round->ended == END_MAX)
            break;
    }
    round->more = round->ended > 0;
    return r;
}

/* Some of the doomed; a big tree takes a transaction of its own for each step. */
static int bury_some(struct request *rq, void *ctx)
{
    struct round *round = ctx;
    struct slice hash;
    int r = 0;

    for (unsigned i = 0; r == 0 && i < BURY_MAX; i++) {
        r = token_doomed_first(rq, &hash);
        if (r == 0)
            r = token_bury(rq, hash);
    }
    round->more = r != -ENOENT;
    return r == -ENOENT || r > 0 ? 0 : r;
}

static bool stopping(struct lease_manager *m)
{
    pthread_mutex_lock(&m->lock);
    bool stop = m->stop;
    pthread_mutex_unlock(&m->lock);
    return stop;
}

/* Until nothing is due. The time of the next, 0: none. */
static int run_round(struct lease_manager *m, uint64_t *ret_next_ns)
{
    struct round round = {.m = m};
    int buried, r;

    do
        buried = vault_internal(m->vault, bury_some, &round);
    while (buried == 0 && round.more && !stopping(m));
    /* Leases expire even if a revoked token cannot be deleted. */
    do
        r = vault_internal(m->vault, look_at_head, &round);
    while (r == 0 && round.more && !stopping(m));
    *ret_next_ns = round.next_ns;
    return buried ?: r;
}

/* --- life --------------------------------------------------------------------------------- */

static uint64_t pause_ns(struct lease_manager *m, int r, uint64_t next_ns)
{
    uint64_t now = clock_wall_ns(m->vault->clock), most = SLEEP_MAX_S * NS_PER_S;

    if (r < 0)
        return PAUSE_S * NS_PER_S;
    if (!next_ns)
        return most;
    return next_ns <= now ? 0 : MIN(next_ns - now, most);
}

static void sleep_until_woken(struct lease_manager *m, uint64_t ns)
{
    struct timespec until;

    clock_gettime(CLOCK_MONOTONIC, &until);
    uint64_t at = (uint64_t)until.tv_sec * NS_PER_S + (uint64_t)until.tv_nsec + ns;
    until = (struct timespec){.tv_sec = (time_t)(at / NS_PER_S), .tv_nsec = (long)(at % NS_PER_S)};
    while (!m->stop && !m->woken && pthread_cond_timedwait(&m->wake, &m->lock, &until) != ETIMEDOUT)
        ;
}

static void *manage(void *ctx)
{
    struct lease_manager *m = ctx;

    write_priority_set(WRITE_ESSENTIAL);
    pthread_mutex_lock(&m->lock);
    while (!m->stop) {
        uint64_t next_ns = 0;
        m->woken = false;
        /* While it looks, everybody wakes it: what is added now may be missed by the snapshot. */
        atomic_store(&m->next_ns, 0);
        pthread_mutex_unlock(&m->lock);
        int r = run_round(m, &next_ns);
        if (r < 0 && r != ERR_SEALED && r != ERR_NOT_LEADER)
            log_error("expiration", "leases could not be read", LOG_STR("error", err_text(r)));
        uint64_t ns = pause_ns(m, r, next_ns);
        pthread_mutex_lock(&m->lock);
        atomic_store(&m->next_ns, next_ns ? next_ns : UINT64_MAX);
        sleep_until_woken(m, ns);
    }
    m->running--;
    pthread_mutex_unlock(&m->lock);
    return NULL;
}

void lease_manager_wake(struct lease_manager *m)
{
    if (!m)
        return;
    pthread_mutex_lock(&m->lock);
    m->woken = true;
    pthread_cond_signal(&m->wake);
    pthread_mutex_unlock(&m->lock);
}

void lease_manager_wake_at(struct lease_manager *m, uint64_t due_ns)
{
    uint64_t next_ns = m ? atomic_load(&m->next_ns) : UINT64_MAX;

    if (m && (!next_ns || due_ns < next_ns))
        lease_manager_wake(m);
}

/*
 * A request that has just been committed may still wake a manager that is stopped by now, so one is
 * never freed: it waits here for the next start.
 */
static pthread_mutex_t idle_lock = PTHREAD_MUTEX_INITIALIZER;
static struct lease_manager *idle;

static void init_sync(struct lease_manager *m)
{
    pthread_condattr_t monotonic;

    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_mutex_init(&m->lock, NULL);
    pthread_cond_init(&m->wake, &monotonic);
    pthread_cond_init(&m->work, NULL);
    pthread_condattr_destroy(&monotonic);
}

static struct lease_manager *take_idle(void)
{
    pthread_mutex_lock(&idle_lock);
    struct lease_manager *m = idle;
    if (m)
        idle = m->next_idle;
    pthread_mutex_unlock(&idle_lock);
    if (!m) {
        m = xcalloc(1, sizeof *m);
        init_sync(m);
    }
    return m;
}

static void put_idle(struct lease_manager *m)
{
    pthread_mutex_lock(&idle_lock);
    m->next_idle = idle;
    idle = m;
    pthread_mutex_unlock(&idle_lock);
}

static int start_thread(struct lease_manager *m, pthread_t *thread, void *(*fn)(void *ctx))
{
    int r = -pthread_create(thread, NULL, fn, m);

    pthread_mutex_lock(&m->lock);
    m->running += r == 0;
    pthread_mutex_unlock(&m->lock);
    return r;
}

int lease_manager_start(struct vault *v, struct lease_manager **ret)
{
    struct lease_manager *m = take_idle();
    int r;

    m->vault = v;
    m->stop = m->started = false;
    m->nworkers = m->running = 0;
    memset(m->tasks, 0, sizeof m->tasks);
    do
        r = start_thread(m, &m->workers[m->nworkers], work);
    while (r == 0 && ++m->nworkers < WORKERS);
    if (r == 0)
        r = start_thread(m, &m->thread, manage);
    m->started = r == 0;
    if (r < 0) {
        lease_manager_stop(m);
        return r;
    }
    *ret = m;
    return 0;
}

static void tell_to_stop(struct lease_manager *m)
{
    pthread_mutex_lock(&m->lock);
    m->stop = true;
    pthread_cond_broadcast(&m->wake);
    pthread_cond_broadcast(&m->work);
    pthread_mutex_unlock(&m->lock);
}

void lease_manager_halt(struct lease_manager *m, struct lease_manager **halted)
{
    if (!m)
        return;
    tell_to_stop(m);
    m->next_idle = *halted;
    *halted = m;
}

static bool has_ended(struct lease_manager *m)
{
    pthread_mutex_lock(&m->lock);
    bool ended = !m->running;
    pthread_mutex_unlock(&m->lock);
    return ended;
}

void lease_manager_reap(struct lease_manager **halted, bool all)
{
    while (*halted) {
        struct lease_manager *m = *halted;
        if (!all && !has_ended(m)) {
            halted = &m->next_idle;
            continue;
        }
        *halted = m->next_idle;
        lease_manager_stop(m);
    }
}

void lease_manager_stop(struct lease_manager *m)
{
    if (!m)
        return;
    tell_to_stop(m);
    for (unsigned i = 0; i < m->nworkers; i++)
        pthread_join(m->workers[i], NULL);
    if (m->started)
        pthread_join(m->thread, NULL);
    put_idle(m);
}
