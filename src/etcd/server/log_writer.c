#include "etcd/server/log_writer.h"

#define INLINE_MAX_NS (1 * NS_PER_MS)

struct log_writer {
    struct machine *machine;
    struct wal *wal;
    void (*done)(void *ctx, struct log_job *job);
    void *ctx;
    struct work work;
    struct log_job *job; /* submitted, done not yet called */
};

static void write_job(struct log_writer *w, struct log_job *job)
{
    const struct clock *clock = &w->machine->clock;
    uint64_t begin = clock_mono_ns(clock);

    wal_set_clock(w->wal, clock);
    job->result = wal_write(w->wal, job->frame, job->last_index, &job->err);
    uint64_t end = clock_mono_ns(clock);
    job->duration_ns = end - begin;
    job->sync_ns = end - MAX(begin, wal_written_ns(w->wal));
    if (job->result == 0 && job->release_index)
        job->result = wal_release(w->wal, job->release_index, &job->err);
}

static void run(struct work *work)
{
    struct log_writer *w = container_of(work, struct log_writer, work);

    write_job(w, w->job);
}

static void done(struct work *work)
{
    struct log_writer *w = container_of(work, struct log_writer, work);

    w->done(w->ctx, take_ptr(&w->job));
}

struct log_writer *log_writer_new(struct machine *m, struct wal *wal,
                                  void (*on_done)(void *ctx, struct log_job *job), void *ctx)
{
    struct log_writer *w = xcalloc(1, sizeof *w);

    w->machine = m;
    w->wal = wal;
    w->done = on_done;
    w->ctx = ctx;
    w->work.run = run;
    w->work.done = done;
    return w;
}

void log_writer_free(struct log_writer *w)
{
    free(w);
}

void log_writer_submit(struct log_writer *w, struct log_job *job)
{
    assert(!w->job);
    w->job = job;
    w->machine->work(w->machine, &w->work, WORK_LOG);
}

bool log_writer_busy(const struct log_writer *w)
{
    return w->job != NULL;
}

void log_writer_inline(struct log_writer *w, struct log_job *job)
{
    assert(!w->job);
    write_job(w, job);
}

bool log_better_inline(const struct log_load *l)
{
    if (l->last_sync > INLINE_MAX_NS)
        return false;
    return l->calls <= 1 || (l->calls <= l->writes && !l->events);
}
