/* The machine that etcd runs on: a libuv loop, its threads, and one more for the log. */
#include <stdatomic.h>
#include <sys/eventfd.h>

#include "base/rng.h"
#include "etcd/server/server_internal.h"
#include "wal/wal_internal.h"

/* A thread with this nice value gets a tenth of a processor that another one wants too. */
#define BACKGROUND_NICE 10
#define LARGE_KEYS      5000 /* 10 ms; two more waits for the disk are worth it from there on */

struct machine_uv {
    struct machine m;
    uv_loop_t *loop;
    uv_timer_t timers[WAKE_SOON]; /* of the kinds before it */
    uv_check_t soon;
    uv_idle_t awake; /* while soon is on: asked for late in a round, it comes in the next */
    uv_idle_t feed;
    size_t handles; /* not yet closed */

    uv_thread_t thread;
    uv_sem_t has_work; /* A post without work ends the thread. */
    /* Up to libuv 1.44, a loop that uv_async_send wakes spins until the sender has run again. */
    int finished_fd;
    uv_poll_t has_finished;
    struct work *_Atomic waiting, *_Atomic finished;
};

static struct machine_uv *uv_of(struct machine *m)
{
    return container_of(m, struct machine_uv, m);
}

uv_loop_t *machine_uv_loop(struct machine *m)
{
    return uv_of(m)->loop;
}

static uint64_t random_u64(struct machine *m)
{
    struct rng r;

    rng_seed_os(&r);
    return rng_u64(&r);
}

/* --- time --- */

static void on_timer(uv_timer_t *t)
{
    struct machine_uv *u = t->data;

    u->m.woken(u->m.ctx, (enum wake)(t - u->timers));
}

static void on_soon(uv_check_t *check)
{
    struct machine_uv *u = check->data;

    u->m.wake(&u->m, WAKE_SOON, 0);
    u->m.woken(u->m.ctx, WAKE_SOON);
}

static void stay_awake(uv_idle_t *idle)
{
}

static void set_soon(struct machine_uv *u, bool on)
{
    on ? uv_check_start(&u->soon, on_soon) : uv_check_stop(&u->soon);
    on ? uv_idle_start(&u->awake, stay_awake) : uv_idle_stop(&u->awake);
}

static void on_feed(uv_idle_t *idle)
{
    struct machine_uv *u = idle->data;

    u->m.woken(u->m.ctx, WAKE_FEED);
}

static void wake(struct machine *m, enum wake what, uint64_t every_ms)
{
    struct machine_uv *u = uv_of(m);

    if (what == WAKE_SOON)
        set_soon(u, every_ms);
    else if (what == WAKE_FEED)
        every_ms ? uv_idle_start(&u->feed, on_feed) : uv_idle_stop(&u->feed);
    else if (every_ms)
        uv_timer_start(&u->timers[what], on_timer, every_ms, every_ms);
    else
        uv_timer_stop(&u->timers[what]);
}

static void wait_for(struct machine *m, uv_sem_t *sem)
{
    uv_sem_wait(sem);
}

static void turn(struct machine *m)
{
    uv_run(uv_of(m)->loop, UV_RUN_ONCE);
}

/* --- other threads --- */

static void pool_run(uv_work_t *uv)
{
    struct work *w = container_of(uv, struct work, uv);

    w->run(w);
}

static void run_nicely(void *arg)
{
    struct work *w = arg;

    (void)!nice(BACKGROUND_NICE); /* On Linux this concerns only the calling thread. */
    w->run(w);
}

/* A thread may not raise its priority again, so the pool's thread starts another and waits. */
static void background_run(uv_work_t *uv)
{
    uv_thread_t thread;

    if (uv_thread_create(&thread, run_nicely, container_of(uv, struct work, uv)) == 0)
        uv_thread_join(&thread);
    else
        pool_run(uv);
}

static void pool_done(uv_work_t *uv, int status)
{
    struct work *w = container_of(uv, struct work, uv);

    w->done(w);
}

/* Neither side holds a lock while it wakes the other, which would only go to sleep again on it. */
static void log_thread(void *arg)
{
    struct machine_uv *u = arg;

    for (;;) {
        uv_sem_wait(&u->has_work);
        struct work *w = atomic_exchange(&u->waiting, NULL);
        if (!w)
            return;
        w->run(w);
        atomic_store(&u->finished, w);
        eventfd_write(u->finished_fd, 1);
    }
}

static void on_finished(uv_poll_t *poll, int status, int events)
{
    struct machine_uv *u = poll->data;
    eventfd_t count;

    eventfd_read(u->finished_fd, &count);
    struct work *w = atomic_exchange(&u->finished, NULL);
    if (w)
        w->done(w);
}

static void work(struct machine *m, struct work *w, enum work_kind kind)
{
    struct machine_uv *u = uv_of(m);

    if (kind != WORK_LOG) {
        uv_queue_work(u->loop, &w->uv, kind == WORK_POOL ? pool_run : background_run, pool_done);
        return;
    }
    atomic_store(&u->waiting, w);
    uv_sem_post(&u->has_work);
}

/* --- life --- */

static void on_closed(uv_handle_t *h)
{
    struct machine_uv *u = h->data;

    if (--u->handles)
        return;
    uv_sem_destroy(&u->has_work);
    close(u->finished_fd);
    free(u);
}

static void close_handles(struct machine_uv *u)
{
    uv_handle_t *const all[] = {(uv_handle_t *)&u->soon, (uv_handle_t *)&u->awake,
                                (uv_handle_t *)&u->feed, (uv_handle_t *)&u->has_finished};

    u->handles = ARRAY_LEN(all) + ARRAY_LEN(u->timers);
    for (size_t i = 0; i < ARRAY_LEN(u->timers); i++)
        uv_close((uv_handle_t *)&u->timers[i], on_closed);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        uv_close(all[i], on_closed);
}

static void close_machine(struct machine *m)
{
    struct machine_uv *u = uv_of(m);

    uv_sem_post(&u->has_work);
    uv_thread_join(&u->thread);
    close_handles(u);
}

static int open_peers(struct machine *m, struct peers_conf *conf, struct peers **ret, struct err *e)
{
    conf->loop = uv_of(m)->loop;
    return peers_new(conf, ret, e);
}

static const struct network network = {.open = open_peers,
                                       .stop = peers_stop,
                                       .free = peers_free,
                                       .set = peers_set,
                                       .drop = peers_drop,
                                       .send = peers_send,
                                       .send_snapshot = peers_send_snapshot,
                                       .active_since_ns = peers_active_since_ns,
                                       .metrics = peers_metrics,
                                       .ask = peers_ask,
                                       .ask_as = peers_ask_as,
                                       .ask_cancel = peers_ask_cancel,
                                       .urls_alike = server_urls_alike,
                                       .members = server_ask_members};

int machine_uv_new(uv_loop_t *loop, struct machine **ret, struct err *e)
{
    const int fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);

    if (fd < 0)
        return err_set(e, -errno, "create the log thread's eventfd");
    struct machine_uv *u = xcalloc(1, sizeof *u);
    u->m = (struct machine){.clock = clock_system,
                            .random = random_u64,
                            .wal = &wal_conf_default,
                            .frame_bytes = WAL_FRAME_BYTES_MAX,
                            .large_keys = LARGE_KEYS,
                            .network = &network,
                            .wake = wake,
                            .work = work,
                            .wait = wait_for,
                            .turn = turn,
                            .close = close_machine};
    u->loop = loop;
    for (size_t i = 0; i < ARRAY_LEN(u->timers); i++) {
        uv_timer_init(loop, &u->timers[i]);
        u->timers[i].data = u;
    }
    uv_check_init(loop, &u->soon);
    uv_idle_init(loop, &u->awake);
    uv_idle_init(loop, &u->feed);
    u->finished_fd = fd;
    uv_poll_init(loop, &u->has_finished, fd);
    uv_poll_start(&u->has_finished, UV_READABLE, on_finished);
    u->soon.data = u->awake.data = u->feed.data = u->has_finished.data = u;
    uv_sem_init(&u->has_work, 0);
    int r = uv_thread_create(&u->thread, log_thread, u);
    if (r < 0) {
        close_handles(u);
        return err_set(e, r, "start the log thread");
    }
    *ret = &u->m;
    return 0;
}
