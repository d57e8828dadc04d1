/*
 * work_queue: blocking work on one lane of a pool (pool.h), with the results on a libuv loop.
 *
 * Unlike libuv's shared pool, a queue whose work waits for a silent server delays no other
 * queue. All functions are for the loop's thread.
 */
#ifndef IO_WORK_QUEUE_H
#define IO_WORK_QUEUE_H

#include <uv.h>

#include "base/err.h"
#include "base/list.h"

struct work_queue;

/* The caller embeds this in a struct of its own, which it may free in done. */
struct work {
    void (*run)(struct work *w, size_t thread); /* on one of the threads, which count from 0 */
    void (*done)(struct work *w);               /* afterwards, on the loop */
};

/* Starts one thread, and up to `threads` (POOL_THREADS_MAX at most) as work needs them. Returns 0
 * or a negated errno. */
int work_queue_new(uv_loop_t *loop, size_t threads, struct work_queue **ret, struct err *e);
/* Work begins in the order in which it was added. */
void work_queue_add(struct work_queue *q, struct work *w);
/* Returns how much work has been added whose done has not returned. */
size_t work_queue_length(const struct work_queue *q);
/* Lets all work finish without blocking the loop, frees the queue, and calls stopped, which may be
 * NULL. No work may be added after this. */
void work_queue_stop(struct work_queue *q, void (*stopped)(void *ctx), void *ctx);

#endif
