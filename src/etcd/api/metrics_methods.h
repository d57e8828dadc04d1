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

/* Counts calls by the version that their clients name. Free it before the methods. */
struct client_versions *client_versions_new(struct grpc_methods *methods);
void client_versions_free(struct client_versions *v);
void client_versions_metrics(const struct client_versions *v, struct buf *out);

/* Appends all rows. times may be NULL. */
void metrics_methods(const struct grpc_methods *methods, const struct method_times *times,
                     struct buf *out);

#endif
