/*
 * unit_status: tells the service manager, by sd_notify(3), when the member is ready and what it
 * waits for. Until it is ready the start's time-out is extended again and again, because the other
 * members may be down for any time, and a restart of this one would not help.
 */
#ifndef ETCD_UNIT_STATUS_H
#define ETCD_UNIT_STATUS_H

#include "etcd/server/server.h"

struct unit_status {
    uv_timer_t timer; /* closed by the loop's owner */
    const struct server *server;
    char *sent; /* the last status */
    bool ready;
};

/* u begins zeroed. The server is borrowed. */
void unit_status_start(struct unit_status *u, uv_loop_t *loop, const struct server *s);
void unit_status_ready(struct unit_status *u);
void unit_status_stopping(struct unit_status *u);
void unit_status_deinit(struct unit_status *u);
/* Call it last after a stop by a signal. If systemd still waits for this process to be ready, the
 * process dies of SIGTERM. The unit takes exit status 0 for a removed member, and would not start
 * it again after a time-out. */
void unit_status_end_unready(const struct unit_status *u);

#endif
