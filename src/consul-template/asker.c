#include "consul-template/asker.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"

#define PAUSE_MIN_NS NS_PER_MS /* the main thread gets its turn though work is always due */

struct asker {
    pthread_mutex_t turn;
    pthread_cond_t poked;
    pthread_t thread;
    bool started;
    atomic_bool ending;
    int worked; /* an eventfd */
    asker_work *work;
    void *ctx;
};

struct asker *asker_new(void)
{
    struct asker *a = xcalloc(1, sizeof *a);

    pthread_mutex_init(&a->turn, NULL);
    pthread_cond_init(&a->poked, NULL);
    a->worked = -1;
    pthread_mutex_lock(&a->turn);
    return a;
}

static void pause_until(struct asker *a, uint64_t ns)
{
    const struct timespec t = {(time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S)};

    if (ns == UINT64_MAX)
        pthread_cond_wait(&a->poked, &a->turn);
    else
        pthread_cond_clockwait(&a->poked, &a->turn, CLOCK_MONOTONIC, &t);
}

static void *run(void *arg)
{
    struct asker *a = arg;
    uint64_t next_ns;

    pthread_mutex_lock(&a->turn);
    while (!a->ending) {
        if (a->work(a->ctx, &next_ns))
            eventfd_write(a->worked, 1);
        if (!a->ending)
            pause_until(a, MAX(next_ns, clock_mono_ns(&clock_system) + PAUSE_MIN_NS));
    }
    pthread_mutex_unlock(&a->turn);
    return NULL;
}

int asker_start(struct asker *a, asker_work *work, void *ctx, struct err *e)
{
    a->work = work;
    a->ctx = ctx;
    a->worked = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int r = a->worked < 0 ? -errno : -pthread_create(&a->thread, NULL, run, a);
    a->started = r == 0;
    return r < 0 ? err_set(e, r, "start the thread that asks Vault") : 0;
}

void asker_free(struct asker *a)
{
    if (!a)
        return;
    a->ending = true;
    asker_poke(a);
    asker_let_run(a);
    if (a->started)
        pthread_join(a->thread, NULL);
    if (a->worked >= 0)
        close(a->worked);
    pthread_cond_destroy(&a->poked);
    pthread_mutex_destroy(&a->turn);
    free(a);
}

void asker_poke(struct asker *a)
{
    pthread_cond_signal(&a->poked);
}

void asker_let_run(struct asker *a)
{
    pthread_mutex_unlock(&a->turn);
}

void asker_hold(struct asker *a)
{
    pthread_mutex_lock(&a->turn);
    eventfd_read(a->worked, &(eventfd_t){0});
}

int asker_fd(const struct asker *a)
{
    return a->worked;
}

void asker_on_wait(void *asker, bool begin)
{
    struct asker *a = asker;

    if (begin)
        pthread_mutex_unlock(&a->turn);
    else
        pthread_mutex_lock(&a->turn);
}

bool asker_is_ending(void *asker)
{
    const struct asker *a = asker;

    return a->ending;
}
