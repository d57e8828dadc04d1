/* A machine that is simulated: its clock goes wrong by a little, and what other threads would do is
 * done at some later moment, in the same thread. */
#include "life.h"

#define STALL_MS_MIN 100
#define STALL_MS_MAX 5000 /* of the backend: five election timeouts */

/* Something given to another thread. */
struct job {
    struct list link;
    struct box *box;
    struct work *work;
    uint64_t held_until; /* It waits so long, unless a snapshot is accepted first. */
    uint64_t backend_ns; /* It has waited so long for the backend, and ends that much later. */
    bool pooled, has_thread, ran, has_read;
    bool is_stalled; /* Its thread begins only after a stall of the disk. */
};

/* What one start of a member lives on. It stays when that has crashed: nobody comes back to it. */
struct box {
    struct machine m;
    struct node *node;
    struct life *life;
    uint64_t wakes[WAKES]; /* counts changes: an older wish is no wish */
    uint64_t every_ms[WAKES];
    struct list jobs;           /* oldest first */
    struct job *running;        /* NULL: the event loop runs. */
    unsigned long idle_threads; /* of the pool */
};

/* --- time --- */

static uint64_t mono_ns(void *ctx)
{
    const struct box *b = ctx;
    uint64_t now = node_now(b->node);

    return now + b->node->skew_ns + (uint64_t)((int64_t)now * b->node->skew_ppm / 1000000);
}

static uint64_t wall_ns(void *ctx)
{
    const struct box *b = ctx;

    return b->node->wall_ns + node_now(b->node);
}

static uint64_t random_u64(struct machine *m)
{
    return rng_u64(&container_of(m, struct box, m)->life->rng);
}

static void wish(struct box *b, enum wake what);

static void on_wake(struct life *l, struct event *e)
{
    struct box *b = e->node->box;
    enum wake what = (enum wake)e->a;

    if (b->wakes[what] != e->b)
        return;
    if (what != WAKE_SOON)
        wish(b, what);
    /* The server may rely on a cached page until its next tick. */
    if (what == WAKE_TICK && !l->calm && l->weather.evict && chance(l, l->weather.evict))
        page_cache_evict(e->node, chance(l, 300) ? 1000 : (unsigned)between(l, 20, 700));
    b->m.woken(b->m.ctx, what);
}

static void wish(struct box *b, enum wake what)
{
    static const uint64_t soon[WAKES] = {[WAKE_SOON] = 2 * NS_PER_US, [WAKE_FEED] = 50 * NS_PER_US};
    uint64_t in = soon[what] ? soon[what] : b->every_ms[what] * NS_PER_MS;
    struct event *e = event_add(b->life, b->life->now + in, on_wake, b->node);

    e->a = what;
    e->b = b->wakes[what];
}

static void wake(struct machine *m, enum wake what, uint64_t every_ms)
{
    struct box *b = container_of(m, struct box, m);

    if (what == WAKE_SOON && every_ms && b->every_ms[what])
        return;
    b->wakes[what]++;
    b->every_ms[what] = what == WAKE_SOON ? 0 : every_ms;
    if (every_ms)
        wish(b, what);
}

/* --- the backend's disk --- */

static uint64_t stall_ns(struct box *b, unsigned in_1000, const char *what)
{
    struct life *l = b->life;

    if (l->calm || !in_1000 || !chance(l, in_1000))
        return 0;
    const uint64_t ms = between(l, STALL_MS_MIN, STALL_MS_MAX);
    life_trace(l, "%s of %s stalls for %" PRIu64 " ms", what, b->node->name, ms);
    return ms * NS_PER_MS;
}

void box_read_page(struct box *b, size_t page)
{
    struct life *l = b->life;
    struct job *j = b->running;

    if (!j && b->node->up)
        check_loop_read(b->node, page);
    if (!j)
        return;
    l->counts->disk_reads++;
    j->backend_ns += between(l, 50, l->calm ? 100 : l->weather.read_us) * NS_PER_US;
    if (!j->has_read)
        j->backend_ns += stall_ns(b, l->weather.read_stall, "a read");
    j->has_read = true;
}

void box_sync_backend(struct box *b)
{
    const uint64_t ns = b->node->up ? stall_ns(b, b->life->weather.sync_stall, "a sync") : 0;

    if (b->running)
        b->running->backend_ns += ns;
    else
        b->node->busy_until = node_now(b->node) + ns;
}

bool box_backend_is_busy(struct box *b)
{
    list_for_each (it, &b->jobs)
        if (container_of(it, struct job, link)->backend_ns)
            return true;
    return false;
}

/* --- other threads --- */

bool box_pool_is_stalled(struct box *b)
{
    list_for_each (it, &b->jobs) {
        const struct job *j = container_of(it, struct job, link);
        if (j->pooled && j->is_stalled)
            return true;
    }
    return false;
}

static uint64_t applied_at(const struct node *n)
{
    uint64_t index = 0, term;

    if (n->up)
        mvcc_applied(server_written_mvcc(n->server), &index, &term);
    return index;
}

/* The time that it takes is not the loop's. */
static void run_job(struct job *j)
{
    struct node *n = j->box->node;
    uint64_t busy_until = n->busy_until;
    const uint64_t applied = applied_at(n);

    j->ran = true;
    j->box->running = j;
    j->work->run(j->work);
    j->box->running = NULL;
    if (applied_at(n) != applied)
        j->backend_ns += stall_ns(j->box, n->life->weather.apply_stall, "an apply");
    n->busy_until = busy_until;
}

static void give_threads(struct box *b);

static void end_job(struct job *j)
{
    struct work *w = j->work;

    list_del(&j->link);
    j->box->idle_threads += j->pooled && j->has_thread;
    give_threads(j->box);
    free(j);
    w->done(w);
}

/* Jobs are found by their address, which is theirs until they end. */
static struct job *find_job(struct box *b, const struct event *e)
{
    list_for_each (it, &b->jobs)
        if (it == (struct list *)(uintptr_t)e->a)
            return container_of(it, struct job, link);
    return NULL;
}

static void on_done(struct life *l, struct event *e)
{
    struct job *j = find_job(e->node->box, e);

    if (j)
        end_job(j);
}

static void on_run(struct life *l, struct event *e)
{
    struct job *j = find_job(e->node->box, e);

    if (!j)
        return;
    if (!l->calm && l->now < j->held_until && !server_is_installing(e->node->server)) {
        event_add(l, l->now + between(l, 1, 100) * NS_PER_MS, on_run, e->node)->a = e->a;
        return;
    }
    if (!j->ran)
        run_job(j);
    event_add(l, l->now + j->backend_ns + between(l, 1, 200) * NS_PER_US, on_done, e->node)->a =
        e->a;
}

static uint64_t takes_ns(struct box *b)
{
    struct life *l = b->life;

    if (!l->calm && chance(l, l->weather.stall))
        return between(l, STALL_MS_MIN, 3000) * NS_PER_MS;
    return between(l, 20, l->weather.disk_us) * b->node->slowness * NS_PER_US;
}

/* As in libuv's pool, the oldest job gets the next free thread. */
static void give_threads(struct box *b)
{
    list_for_each (it, &b->jobs) {
        struct job *j = container_of(it, struct job, link);
        if (j->has_thread || (j->pooled && !b->idle_threads))
            continue;
        j->has_thread = true;
        b->idle_threads -= j->pooled;
        const uint64_t ns = takes_ns(b);
        j->is_stalled = ns >= STALL_MS_MIN * NS_PER_MS;
        event_add(b->life, b->life->now + ns, on_run, b->node)->a = (uintptr_t)it;
    }
}

static void work(struct machine *m, struct work *w, enum work_kind kind)
{
    struct box *b = container_of(m, struct box, m);
    struct job *j = xcalloc(1, sizeof *j);

    j->box = b;
    j->work = w;
    j->pooled = kind != WORK_LOG;
    if (b->life->now < b->node->holds_jobs_until)
        j->held_until = b->node->lags_until + 3 * NS_PER_S;
    list_add_tail(&b->jobs, &j->link);
    give_threads(b);
}

bool box_run_one(struct box *b)
{
    if (list_empty(&b->jobs))
        return false;
    struct job *j = list_first(&b->jobs, struct job, link);
    if (!j->ran)
        run_job(j);
    end_job(j);
    return true;
}

/* The member waits meanwhile. */
static void wait_for(struct machine *m, uv_sem_t *sem)
{
    struct box *b = container_of(m, struct box, m);

    list_for_each (it, &b->jobs) {
        struct job *j = container_of(it, struct job, link);
        if (uv_sem_trywait(sem) == 0)
            return;
        if (!j->ran)
            run_job(j);
    }
    if (uv_sem_trywait(sem) < 0)
        life_fail(b->life, "%s waits for something that nobody does", b->node->name);
}

static void turn(struct machine *m)
{
    struct box *b = container_of(m, struct box, m);

    if (!box_run_one(b))
        life_fail(b->life, "%s waits for ever", b->node->name);
}

void box_wait_for_disk(struct box *b)
{
    b->node->busy_until = node_now(b->node) + takes_ns(b);
}

static void close_box(struct machine *m)
{
}

struct machine *box_new(struct node *n)
{
    struct box *b = xcalloc(1, sizeof *b);

    b->node = n;
    b->life = n->life;
    list_init(&b->jobs);
    b->idle_threads = strtoul(SERVER_POOL_THREADS, NULL, 10);
    b->m = (struct machine){.clock = {mono_ns, wall_ns, b},
                            .random = random_u64,
                            .wal = &n->disk->wal,
                            .frame_bytes = n->disk->wal.segment_bytes / 4,
                            .large_keys = n->life->weather.bulk_ms && n->place != 2 ? 30 : 2,
                            .memtable_bytes = n->place % 2               ? 200
                                              : n->life->weather.bulk_ms ? 20000
                                                                         : 0,
                            .network = &network_sim,
                            .wake = wake,
                            .work = work,
                            .wait = wait_for,
                            .turn = turn,
                            .close = close_box};
    n->box = b;
    return &b->m;
}

struct node *box_node(struct machine *m)
{
    return container_of(m, struct box, m)->node;
}
