/*
 * need_leader: calls with the metadata "hasleader" want a member that has a leader. They are
 * refused while there is none, and streams end when there has been none for three election
 * timeouts, so that the client goes to another member (upstream: v3rpc/interceptor.go).
 */
#ifndef ETCD_NEED_LEADER_H
#define ETCD_NEED_LEADER_H

#include "etcd/server/server.h"
#include "wire/grpc/grpc.h"

struct need_leader;
struct need_leader *need_leader_new(struct server *s, struct grpc_methods *m);
void need_leader_free(struct need_leader *n); /* before the server */

#endif
