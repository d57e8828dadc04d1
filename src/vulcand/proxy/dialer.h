/*
 * dialer: has the parent's broker connect to servers, while the worker goes on with other requests.
 *
 * Each worker has a socket of its own to the broker, on which the results come in the order of the
 * calls. A server that closes each connection needs one call for every request.
 *
 * Clients take turns. One client can ask for thousands of connections at once, and in a single
 * queue the others' dials would time out behind them.
 */
#ifndef VULCAND_PROXY_DIALER_H
#define VULCAND_PROXY_DIALER_H

#include "vulcand/privsep/calls.h"
#include "vulcand/proxy/scheduler.h"

/* A dialer has at most this many calls outstanding. That many calls and results fit into the
 * socket's buffers, so neither the worker nor the broker blocks. */
#define DIALER_CALLS_MAX 32

/* One request to the broker for a connection. It starts zeroed, and may be reused after its result
 * has come. */
struct dial {
    enum { DIAL_IDLE, DIAL_QUEUED, DIAL_SENT, DIAL_DONE } state;
    unsigned lane;      /* The caller sets it to a result of scheduler_lane_of. */
    struct list link;   /* the link in its lane while the dial is queued */
    struct dial **slot; /* the dial's place in the dialer's ring while it is sent */
    int result;
    struct task *task;
    struct broker_target target;
};

struct dialer {
    struct task task;
    int fd;                             /* -1 until it is needed */
    struct list lanes[SCHEDULER_LANES]; /* the queued dials */
    unsigned lane;                      /* the lane that was served last */
    /* a ring of the sent dials, with NULL for one that was cancelled */
    struct dial *sent[DIALER_CALLS_MAX];
    size_t first_sent, n_sent;
};

void dialer_init(struct dialer *d, struct scheduler *s);
/* Releases the dialer. Every dial must be idle. */
void dialer_deinit(struct dialer *d);

/* Asks the broker for a connection if the dial is idle, and otherwise checks for the result.
 * Returns -EINPROGRESS while there is no result; the task is then woken later and must call again.
 * Otherwise it returns a socket that is connecting, or an error as in calls.h. target->host must
 * stay valid until the result is returned. */
int dialer_connect(struct dialer *d, struct dial *dial, const struct broker_target *target,
                   struct task *task);
/* Makes a dial in any state idle, and closes its socket. */
void dial_cancel(struct dial *dial);

#endif
