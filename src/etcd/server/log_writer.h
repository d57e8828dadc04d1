/*
 * log_writer: makes log frames durable in a thread of its own, while the loop gathers the next
 * batch.
 *
 *   loop:    log_writer_submit(frame) ----------------------------> done(result)
 *   thread:           wal_write: one write, one fdatasync --> wake loop
 *
 * One job at a time; the frame belongs to the writer from submit to done. log_writer_inline does
 * the same work on the calling thread, which is faster when there is nothing to do meanwhile: it
 * saves two thread switches.
 */
#ifndef ETCD_LOG_WRITER_H
#define ETCD_LOG_WRITER_H

#include "etcd/server/machine.h"
#include "wal/wal.h"

struct log_job {
    struct buf *frame;
    uint64_t last_index;
    uint64_t release_index; /* > 0: afterwards, drop segments at or below it */
    int result;
    uint64_t duration_ns, sync_ns; /* of the whole write, and of its sync */
    struct err err;
};

struct log_writer;
/* done is called on the loop's thread with the job given to submit. machine and wal are borrowed.
 */
struct log_writer *log_writer_new(struct machine *m, struct wal *wal,
                                  void (*done)(void *ctx, struct log_job *job), void *ctx);
/* After the machine was closed, which finishes the running job; its done is not called any more. */
void log_writer_free(struct log_writer *w);
/* job and its frame must stay until done. */
void log_writer_submit(struct log_writer *w, struct log_job *job);
bool log_writer_busy(const struct log_writer *w);
/* Does the job now. Only while not busy. */
void log_writer_inline(struct log_writer *w, struct log_job *job);

/* What the loop has to do while a job is written. */
struct log_load {
    size_t calls;       /* open */
    size_t writes;      /* of them: they wait for this job */
    bool events;        /* for watchers, to be sent */
    uint64_t last_sync; /* ns that the last job took */
};
/* Whether the loop had better write itself. On a slow disk never: those who come meanwhile would
 * wait for it. Pure. */
bool log_better_inline(const struct log_load *l);

#endif
