/*
 * scheduler: tasks on a libuv loop, which are woken by a descriptor, a deadline or another task.
 *
 * Waking only puts a task into a queue. So no task ever runs inside another, and a task may free
 * any object once it has stopped that object's task. Descriptors are watched edge-triggered in an
 * epoll instance of our own, which costs no system call after the first.
 */
#ifndef VULCAND_PROXY_SCHEDULER_H
#define VULCAND_PROXY_SCHEDULER_H

#include <uv.h>

#include "base/clock.h"
#include "base/list.h"
#include "base/slice.h"

#define TASK_NEVER UINT64_MAX
/* Tasks that wait to do costly work are hashed by their client into this many queues, called lanes.
 * With this many, few clients share a lane with a client that floods it. */
#define SCHEDULER_LANES 256

struct task {
    struct scheduler *scheduler;
    void (*run)(struct task *t);
    /* If this is not NULL, it is called on each event, before any task of that turn runs. */
    void (*prefetch)(struct task *t);
    /* The EPOLL* bits that the task's descriptor has reported. The task clears them. */
    uint32_t events;
    uint64_t deadline_ns; /* or TASK_NEVER */
    struct list queued;
    /* the position in the heap of deadlines, counted from 1; 0 if the task is not in it */
    size_t heap_index;
};

struct scheduler {
    uv_loop_t *loop;
    uint64_t now_ns; /* the monotonic time, read before each round of tasks */
    /* Unless it is NULL, this is called after each task. It may do anything that a task may do. */
    void (*after_task)(struct scheduler *s);
    uint64_t seed[2]; /* for hashing a client to a lane */

    /* channel.c maintains the next members. */
    size_t n_sockets;
    /* Set by the scheduler's owner. A socket with more unread input than this is slowed down. */
    size_t unread_bytes_max;
    /* This is the memory in the kernel's queues of all sockets, as last measured by
     * channel_audit. */
    size_t socket_bytes;
    struct list unaudited; /* channels for which the kernel may hold more by now */
    /* These are the other channels whose kernel queues were not empty when last measured. The one
     * that was measured longest ago comes first. */
    struct list backlogged;

    int epoll_fd;
    uv_poll_t poll;
    uv_timer_t timer;
    uv_idle_t idle;
    struct list queue;
    struct list lanes[SCHEDULER_LANES]; /* queues of the tasks that wait to do costly work */
    unsigned lane;                      /* the lane that was served last */
    bool has_costly_work;               /* If it is false, all lanes are empty. */
    struct task *costly;                /* the task that is running from a lane, or NULL */
    bool is_running;
    uint64_t timer_ns; /* when the timer fires */
    struct alarm *heap;
    size_t heap_n, heap_cap;
};

/* Returns 0 or a negated errno. */
int scheduler_init(struct scheduler *s, uv_loop_t *loop);
/* Every task must have been stopped. The memory of s must stay until the loop has ended. */
void scheduler_close(struct scheduler *s);
/* Returns the lane of the client that these bytes name, which is less than SCHEDULER_LANES. */
unsigned scheduler_lane_of(const struct scheduler *s, struct slice owner);

void task_init(struct task *t, struct scheduler *s, void (*run)(struct task *t));
/* Makes the task run soon. Several calls before it runs cause only one run. */
void task_wake(struct task *t);
/* Returns whether the running task may do costly work now, such as a TLS handshake. If not, the
 * task is queued, and does not run again until its turn has come. Queued tasks run after the
 * ordinary tasks. `owner` identifies the client, and different owners take turns. */
bool task_may_work(struct task *t, struct slice owner);
/* Makes the task run at that time, unless another deadline is set before then. Moving a deadline
 * later is cheap. */
void task_set_deadline(struct task *t, uint64_t deadline_ns);
/* Sets the task's deadline relative to now. A timeout of 0 means no deadline. */
static inline void task_set_timeout(struct task *t, uint64_t timeout_ns)
{
    task_set_deadline(t, timeout_ns ? t->scheduler->now_ns + timeout_ns : TASK_NEVER);
}
static inline bool task_is_overdue(const struct task *t)
{
    return t->deadline_ns <= t->scheduler->now_ns;
}
/* Cancels the task's pending wake-up and its deadline. */
void task_stop(struct task *t);

/* Wakes the task whenever fd becomes readable or writable. Returns 0 or a negated errno. */
int task_watch(struct task *t, int fd);
/* Stops watching fd. Call this before closing it, because another process may keep it open. */
void task_unwatch(struct task *t, int fd);

#endif
