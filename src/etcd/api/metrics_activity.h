/*
 * metrics_activity: the rows of /metrics for what server_metrics.h records, and for the v2 API.
 */
#ifndef ETCD_METRICS_ACTIVITY_H
#define ETCD_METRICS_ACTIVITY_H

#include "base/buf.h"

struct server;

/* Appends the rows. A kind of request appears once it has occurred, as upstream's does. */
void metrics_activity(struct server *s, struct buf *out);

#endif
