#include "io/work_queue.h"

#include "io/pool.h"

struct work_queue {
    struct pool *pool;
    size_t length;
    bool stopping;
    void (*stopped)(void *ctx);
    void *ctx;
};

struct job {
    struct pool_job job;
    struct work_queue *queue;
    struct work *work;
};

static void on_closed(void *queue)
{
    cleanup_free struct work_queue *q = queue;

    pool_free(q->pool);
    if (q->stopped)
        q->stopped(q->ctx);
}

/* The threads are idle, so joining them does not hold up the loop. */
static void stop_if_idle(struct work_queue *q)
{
    if (q->stopping && !q->length)
        pool_stop(q->pool, on_closed, q);
}

static enum pool_next run(struct pool_job *job)
{
    struct work *w = container_of(job, struct job, job)->work;

    w->run(w, pool_thread_index());
    return POOL_DONE;
}

static void on_done(struct pool_job *job)
{
    cleanup_free struct job *j = container_of(job, struct job, job);

    j->work->done(j->work);
    j->queue->length--;
    stop_if_idle(j->queue);
}

int work_queue_new(uv_loop_t *loop, size_t threads, struct work_queue **ret, struct err *e)
{
    struct work_queue *q = xcalloc(1, sizeof *q);
    const int r = pool_new(loop, (unsigned)threads, (unsigned)threads, &q->pool);

    if (r < 0) {
        work_queue_stop(q, NULL, NULL);
        return err_set(e, r, "start a thread");
    }
    *ret = q;
    return 0;
}

void work_queue_add(struct work_queue *q, struct work *w)
{
    struct job *j = xmalloc(sizeof *j);

    assert(!q->stopping);
    *j = (struct job){{.run = run, .done = on_done}, q, w};
    q->length++;
    pool_submit(q->pool, &j->job);
    pool_kick(q->pool);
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
