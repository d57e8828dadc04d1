/*
 * routes: the paths of the API as JSON over HTTP, below /v3 and /v3beta.
 */
#ifndef ETCD_ROUTES_H
#define ETCD_ROUTES_H

#include "wire/grpc/gateway.h"

extern const struct gateway_route api_routes[];

/* What follows the version in a request's path; empty if it begins with none of ours. */
struct slice api_route_path(struct slice path);

#endif
