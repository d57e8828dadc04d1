/* internal: what the files of report share. */
#ifndef VULCAND_REPORT_INTERNAL_H
#define VULCAND_REPORT_INTERNAL_H

#include "vulcand/report/access_log.h"
#include "vulcand/report/datagram.h"
#include "vulcand/report/report.h"

struct report {
    uv_loop_t *loop;
    struct routing *routing;
    struct report_options options;
    char hostname[256];
    struct access_log *access_log; /* may be NULL */
    struct map syslogs;            /* by the Addr of a trace */
    struct work_queue *webhooks;   /* made for the first one */
    struct datagram_target *statsd;
    uv_timer_t timer; /* for statsd */
    uint64_t n_dropped_lines, n_dropped_traces;
};

/* Sends the original's gauges to rp->statsd. */
void statsd_send(struct report *rp);

#endif
