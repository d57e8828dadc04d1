/*
 * metrics_methods: gRPC calls by method, under the names of go-grpc-prometheus: grpc_server_*.
 */
#ifndef ETCD_METRICS_METHODS_H
#define ETCD_METRICS_METHODS_H

#include "base/buf.h"
#include "wire/grpc/grpc.h"

/* How long calls take: --metrics=extensive. The methods' app is the server; free it before them. */
struct method_times *method_times_new(struct grpc_methods *methods);
void method_times_free(struct method_times *t);

/* Appends all rows. times may be NULL. */
void metrics_methods(const struct grpc_methods *methods, const struct method_times *times,
                     struct buf *out);

#endif
