#include "vulcand/proxy/dialer.h"

static void finish(struct dial *dial, int result)
{
    dial->state = DIAL_DONE;
    dial->result = result;
    task_wake(dial->task);
}

static void receive_results(struct dialer *d)
{
    while (d->n_sent) {
        int result;

        if (!broker_receive_socket(d->fd, &result))
            return;
        struct dial *dial = d->sent[d->first_sent];

        d->first_sent = (d->first_sent + 1) % DIALER_CALLS_MAX;
        d->n_sent--;
        if (dial)
            finish(dial, result);
        else if (result >= 0)
            close(result);
    }
}

static int open_socket(struct dialer *d)
{
    if (d->fd >= 0)
        return 0;
    cleanup_close int fd = broker_open_dialer();
    const int r = fd < 0 ? fd : task_watch(&d->task, fd);

    if (r == 0)
        d->fd = take_fd(&fd);
    return r;
}

/* Returns the first dial of the next lane that has one, or NULL. */
static struct dial *next_dial(struct dialer *d)
{
    for (int i = 0; i < SCHEDULER_LANES; i++) {
        d->lane = (d->lane + 1) % SCHEDULER_LANES;
        if (!list_empty(&d->lanes[d->lane]))
            return list_first(&d->lanes[d->lane], struct dial, link);
    }
    return NULL;
}

static void send_calls(struct dialer *d)
{
    while (d->n_sent < DIALER_CALLS_MAX) {
        struct dial *dial = next_dial(d);

        if (!dial)
            return;
        const int r = open_socket(d) ?: broker_send_connect(d->fd, &dial->target);

        list_del(&dial->link);
        if (r < 0) {
            finish(dial, r);
            continue;
        }
        dial->state = DIAL_SENT;
        dial->slot = &d->sent[(d->first_sent + d->n_sent++) % DIALER_CALLS_MAX];
        *dial->slot = dial;
    }
}

static void run(struct task *task)
{
    struct dialer *d = container_of(task, struct dialer, task);

    receive_results(d);
    send_calls(d);
}

void dialer_init(struct dialer *d, struct scheduler *s)
{
    *d = (struct dialer){.fd = -1};
    for (int i = 0; i < SCHEDULER_LANES; i++)
        list_init(&d->lanes[i]);
    task_init(&d->task, s, run);
}

void dialer_deinit(struct dialer *d)
{
    for (int i = 0; i < SCHEDULER_LANES; i++)
        assert(list_empty(&d->lanes[i]));
    if (d->fd >= 0) {
        task_unwatch(&d->task, d->fd);
        close(d->fd);
    }
    task_stop(&d->task);
}

int dialer_connect(struct dialer *d, struct dial *dial, const struct broker_target *target,
                   struct task *task)
{
    if (dial->state == DIAL_DONE) {
        dial->state = DIAL_IDLE;
        return dial->result;
    }
    if (dial->state == DIAL_IDLE) {
        assert(dial->lane < SCHEDULER_LANES);
        *dial = (struct dial){DIAL_QUEUED, dial->lane, .task = task, .target = *target};
        list_add_tail(&d->lanes[dial->lane], &dial->link);
        task_wake(&d->task);
    }
    return -EINPROGRESS;
}

void dial_cancel(struct dial *dial)
{
    if (dial->state == DIAL_QUEUED)
        list_del(&dial->link);
    else if (dial->state == DIAL_SENT)
        *dial->slot = NULL;
    else if (dial->state == DIAL_DONE && dial->result >= 0)
        close(dial->result);
    dial->state = DIAL_IDLE;
}
