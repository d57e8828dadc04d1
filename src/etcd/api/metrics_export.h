/*
 * metrics_export: the member's figures under upstream's metric names, as Prometheus text.
 */
#ifndef ETCD_METRICS_EXPORT_H
#define ETCD_METRICS_EXPORT_H

#include "base/buf.h"
#include "wire/grpc/grpc.h"

struct server;
struct grpc_times; /* wire/grpc/grpc_metrics.h */

/* Appends the page to out. methods and times may be NULL. health: how often it was good, and bad.
 */
void metrics_export(struct server *s, const struct grpc_methods *methods,
                    const struct grpc_times *times, const uint64_t health[2], struct buf *out);

#endif
