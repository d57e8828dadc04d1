#include "io/work_queue.h"

#include <pthread.h>
#include <signal.h>

struct thread {
    struct work_queue *queue;
    pthread_t id;
};

struct work_queue {
    uv_async_t wake;
    size_t length;
    bool stopping;
    void (*stopped)(void *ctx);
    void *ctx;

    pthread_mutex_t lock; /* for waiting, finished and exit */
    pthread_cond_t has_work;
    struct list waiting, finished;
    bool exit;

    size_t nthreads;
    struct thread threads[];
};

static void *run_thread(void *arg)
{
    struct thread *self = arg;
    struct work_queue *q = self->queue;

    pthread_mutex_lock(&q->lock);
    while (!q->exit) {
        if (list_empty(&q->waiting)) {
            pthread_cond_wait(&q->has_work, &q->lock);
            continue;
        }
        struct work *w = list_first(&q->waiting, struct work, node);

        list_del(&w->node);
        pthread_mutex_unlock(&q->lock);
        w->run(w, (size_t)(self - q->threads));
        pthread_mutex_lock(&q->lock);
        list_add_tail(&q->finished, &w->node);
        uv_async_send(&q->wake);
    }
    pthread_mutex_unlock(&q->lock);
    return NULL;
}

static void on_closed(uv_handle_t *handle)
{
    cleanup_free struct work_queue *q = handle->data;

    if (q->stopped)
        q->stopped(q->ctx);
}

/* The threads are idle, so joining them does not hold up the loop. */
static void stop_if_idle(struct work_queue *q)
{
    if (!q->stopping || q->length)
        return;
    pthread_mutex_lock(&q->lock);
    q->exit = true;
    pthread_cond_broadcast(&q->has_work);
    pthread_mutex_unlock(&q->lock);
    for (size_t i = 0; i < q->nthreads; i++)
        pthread_join(q->threads[i].id, NULL);
    uv_close((uv_handle_t *)&q->wake, on_closed);
}

static void on_finished(uv_async_t *wake)
{
    struct work_queue *q = wake->data;
    struct list finished = LIST_INIT(finished);

    pthread_mutex_lock(&q->lock);
    list_splice_tail(&finished, &q->finished);
    pthread_mutex_unlock(&q->lock);
    list_for_each (it, &finished) {
        struct work *w = container_of(it, struct work, node);

        w->done(w);
        q->length--;
    }
    stop_if_idle(q);
}

int work_queue_new(uv_loop_t *loop, size_t threads, struct work_queue **ret, struct err *e)
{
    struct work_queue *q = xcalloc(1, sizeof *q + threads * sizeof q->threads[0]);
    sigset_t all, before;
    int r = 0;

    pthread_mutex_init(&q->lock, NULL);
    pthread_cond_init(&q->has_work, NULL);
    list_init(&q->waiting);
    list_init(&q->finished);
    uv_async_init(loop, &q->wake, on_finished);
    q->wake.data = q;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    while (q->nthreads < threads && r == 0) {
        struct thread *t = &q->threads[q->nthreads];

        t->queue = q;
        r = pthread_create(&t->id, NULL, run_thread, t);
        q->nthreads += r == 0;
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (r != 0) {
        work_queue_stop(q, NULL, NULL);
        return err_set(e, -r, "start a thread");
    }
    *ret = q;
    return 0;
}

void work_queue_add(struct work_queue *q, struct work *w)
{
    assert(!q->stopping);
    q->length++;
    pthread_mutex_lock(&q->lock);
    list_add_tail(&q->waiting, &w->node);
    pthread_cond_signal(&q->has_work);
    pthread_mutex_unlock(&q->lock);
}

size_t work_queue_length(const struct work_queue *q)
{
    return q->length;
}

void work_queue_stop(struct work_queue *q, void (*stopped)(void *ctx), void *ctx)
{
    q->stopping = true;
    q->stopped = stopped;
    q->ctx = ctx;
    stop_if_idle(q);
}
