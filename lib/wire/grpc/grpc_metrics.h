/*
 * grpc_metrics: gRPC calls by method, under the names of go-grpc-prometheus: grpc_server_*.
 */
#ifndef WIRE_GRPC_METRICS_H
#define WIRE_GRPC_METRICS_H

#include "base/buf.h"
#include "wire/grpc/grpc.h"

/* Measures how long calls take, by a clock that gets the methods' app. All methods must have been
 * added. Free it before them; NULL is accepted. */
struct grpc_times *grpc_times_new(struct grpc_methods *methods,
                                  uint64_t (*now_ns)(const void *app));
void grpc_times_free(struct grpc_times *t);

/* Appends all rows in Prometheus' text format. times may be NULL. */
void grpc_metrics(const struct grpc_methods *methods, const struct grpc_times *times,
                  struct buf *out);

#endif
