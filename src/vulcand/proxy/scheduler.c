#include "vulcand/proxy/scheduler.h"

#include <sys/epoll.h>

#include "base/map.h"

#define EVENTS_MAX 256 /* the most epoll events that one turn of the loop takes */
/* The most passes through the queue of tasks in one turn. A request needs three. The limit lets new
 * events in between streams that could go on for ever. */
#define ROUNDS_MAX 6

/* An entry of the heap. Its time may be earlier than the task's deadline, but never later. */
struct alarm {
    uint64_t at_ns;
    struct task *task;
};

static void heap_place(struct scheduler *s, size_t i, struct alarm a)
{
    s->heap[i] = a;
    a.task->heap_index = i;
}

/* Puts the alarm into the heap's hole at index i, and sifts it up or down to its place. */
static void heap_settle(struct scheduler *s, size_t i, struct alarm a)
{
    for (; i > 1 && s->heap[i / 2].at_ns > a.at_ns; i /= 2)
        heap_place(s, i, s->heap[i / 2]);
    for (size_t child; (child = 2 * i) <= s->heap_n; i = child) {
        if (child < s->heap_n && s->heap[child + 1].at_ns < s->heap[child].at_ns)
            child++;
        if (s->heap[child].at_ns >= a.at_ns)
            break;
        heap_place(s, i, s->heap[child]);
    }
    heap_place(s, i, a);
}

static void heap_remove(struct scheduler *s, struct task *t)
{
    struct alarm last = s->heap[s->heap_n--];

    if (last.task != t)
        heap_settle(s, t->heap_index, last);
    t->heap_index = 0;
}

static void wake_overdue(struct scheduler *s)
{
    while (s->heap_n && s->heap[1].at_ns <= s->now_ns) {
        struct task *t = s->heap[1].task;

        heap_remove(s, t);
        if (task_is_overdue(t))
            task_wake(t);
        else
            task_set_deadline(t, t->deadline_ns);
    }
}

static void on_idle(uv_idle_t *idle);
static void on_timer(uv_timer_t *timer);

static void arm_timer(struct scheduler *s)
{
    if (s->heap_n == 0 || s->heap[1].at_ns >= s->timer_ns)
        return;
    s->timer_ns = s->heap[1].at_ns;
    uv_timer_start(&s->timer, on_timer, (MAX(s->timer_ns, s->now_ns) - s->now_ns) / NS_PER_MS + 1,
                   0);
}

static void run_first(struct scheduler *s, struct list *tasks)
{
    struct task *t = list_first(tasks, struct task, queued);

    list_del(&t->queued);
    t->run(t);
    if (s->after_task)
        s->after_task(s);
}

/* Runs the queued tasks for up to ROUNDS_MAX rounds. Returns when the first round began. */
static uint64_t run_rounds(struct scheduler *s)
{
    uint64_t begin_ns = 0;

    for (int i = 0; i < ROUNDS_MAX && (i == 0 || !list_empty(&s->queue)); i++) {
        struct list round = LIST_INIT(round);

        s->now_ns = uv_hrtime();
        begin_ns = begin_ns ?: s->now_ns;
        wake_overdue(s);
        list_splice_tail(&round, &s->queue);
        while (!list_empty(&round))
            run_first(s, &round);
    }
    return begin_ns;
}

/* Returns the next lane in which a task waits, or NULL. */
static struct list *next_lane(struct scheduler *s)
{
    for (int i = 0; i < SCHEDULER_LANES; i++) {
        s->lane = (s->lane + 1) % SCHEDULER_LANES;
        if (!list_empty(&s->lanes[s->lane]))
            return &s->lanes[s->lane];
    }
    return NULL;
}

/* Runs at least one task that waits for costly work, and more until budget_ns has passed. */
static void run_lanes(struct scheduler *s, uint64_t budget_ns)
{
    const uint64_t end_ns = s->now_ns + budget_ns;

    do {
        struct list *lane = next_lane(s);

        s->has_costly_work = lane != NULL;
        if (!lane)
            return;
        s->costly = list_first(lane, struct task, queued);
        run_first(s, lane);
        s->costly = NULL;
        s->now_ns = uv_hrtime();
    } while (s->now_ns < end_ns);
}

/* Costly work gets as much time as the other tasks have just taken, so neither starves. */
static void run_turn(struct scheduler *s)
{
    s->is_running = true;
    const uint64_t busy_since_ns = run_rounds(s);

    if (s->has_costly_work) {
        s->now_ns = uv_hrtime();
        run_lanes(s, s->now_ns - busy_since_ns);
    }
    s->is_running = false;
    if (uv_is_closing((uv_handle_t *)&s->idle))
        return;
    if (list_empty(&s->queue) && !s->has_costly_work)
        uv_idle_stop(&s->idle);
    else
        uv_idle_start(&s->idle, on_idle);
    arm_timer(s);
}

static void on_idle(uv_idle_t *idle)
{
    run_turn(idle->data);
}

static void on_timer(uv_timer_t *timer)
{
    struct scheduler *s = timer->data;

    s->timer_ns = TASK_NEVER;
    run_turn(s);
}

static void on_events(uv_poll_t *poll, int status, int unused)
{
    static _Thread_local struct epoll_event events[EVENTS_MAX];
    struct scheduler *s = poll->data;
    int n = epoll_wait(s->epoll_fd, events, EVENTS_MAX, 0);

    s->is_running = true;
    for (int i = 0; i < n; i++) {
        struct task *t = events[i].data.ptr;

        t->events |= events[i].events;
        if (t->prefetch)
            t->prefetch(t);
        task_wake(t);
    }
    run_turn(s);
}

int scheduler_init(struct scheduler *s, uv_loop_t *loop)
{
    *s = (struct scheduler){.loop = loop, .now_ns = uv_hrtime(), .timer_ns = TASK_NEVER};
    list_init(&s->queue);
    list_init(&s->unaudited);
    list_init(&s->backlogged);
    for (int i = 0; i < SCHEDULER_LANES; i++)
        list_init(&s->lanes[i]);
    s->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    if (s->epoll_fd < 0)
        return -errno;
    int r = uv_poll_init(loop, &s->poll, s->epoll_fd);
    if (r < 0) {
        close(s->epoll_fd);
        return r;
    }
    uv_timer_init(loop, &s->timer);
    uv_idle_init(loop, &s->idle);
    s->poll.data = s->timer.data = s->idle.data = s;
    return uv_poll_start(&s->poll, UV_READABLE, on_events);
}

void scheduler_close(struct scheduler *s)
{
    assert(s->heap_n == 0 && list_empty(&s->queue));
    uv_close((uv_handle_t *)&s->poll, NULL);
    uv_close((uv_handle_t *)&s->timer, NULL);
    uv_close((uv_handle_t *)&s->idle, NULL);
    close(s->epoll_fd);
    free(take_ptr(&s->heap));
}

void task_init(struct task *t, struct scheduler *s, void (*run)(struct task *t))
{
    *t = (struct task){.scheduler = s, .run = run, .deadline_ns = TASK_NEVER};
    list_init(&t->queued);
    if (!s->is_running)
        s->now_ns = uv_hrtime();
}

void task_wake(struct task *t)
{
    struct scheduler *s = t->scheduler;

    if (list_empty(&t->queued))
        list_add_tail(&s->queue, &t->queued);
    if (!s->is_running)
        uv_idle_start(&s->idle, on_idle);
}

unsigned scheduler_lane_of(const struct scheduler *s, struct slice owner)
{
    return (unsigned)(siphash13(s->seed, owner) % SCHEDULER_LANES);
}

bool task_may_work(struct task *t, struct slice owner)
{
    struct scheduler *s = t->scheduler;

    assert(s->is_running);
    if (s->costly == t)
        return true;
    list_del(&t->queued);
    list_add_tail(&s->lanes[scheduler_lane_of(s, owner)], &t->queued);
    s->has_costly_work = true;
    return false;
}

void task_set_deadline(struct task *t, uint64_t deadline_ns)
{
    struct scheduler *s = t->scheduler;

    t->deadline_ns = deadline_ns;
    if (deadline_ns == TASK_NEVER || (t->heap_index && s->heap[t->heap_index].at_ns <= deadline_ns))
        return;
    if (!t->heap_index) {
        if (s->heap_n + 1 >= s->heap_cap) {
            s->heap_cap = 2 * s->heap_cap + 64;
            s->heap = xrealloc(s->heap, s->heap_cap * sizeof *s->heap);
        }
        t->heap_index = ++s->heap_n;
    }
    heap_settle(s, t->heap_index, (struct alarm){deadline_ns, t});
    if (!s->is_running)
        arm_timer(s);
}

void task_stop(struct task *t)
{
    list_del(&t->queued);
    t->deadline_ns = TASK_NEVER;
    if (t->heap_index)
        heap_remove(t->scheduler, t);
}

int task_watch(struct task *t, int fd)
{
    struct epoll_event event = {EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, {.ptr = t}};

    return epoll_ctl(t->scheduler->epoll_fd, EPOLL_CTL_ADD, fd, &event) < 0 ? -errno : 0;
}

void task_unwatch(struct task *t, int fd)
{
    epoll_ctl(t->scheduler->epoll_fd, EPOLL_CTL_DEL, fd, NULL);
}
