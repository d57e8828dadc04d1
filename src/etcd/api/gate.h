/*
 * gate: what every call of the API passes, over gRPC and as JSON alike.
 *
 * Each message is judged by access.h. Before one is refused, the member waits until it has applied
 * all that was acknowledged, and judges again: the token or the grant may come from another member
 * and be on its way. A user's write also waits for its turn (server/fair.h). A call that has ended
 * is told to server_note_call.
 */
#ifndef ETCD_GATE_H
#define ETCD_GATE_H

#include "wire/grpc/grpc.h"

struct server;

/* s: the app of m. */
void gate_install(struct server *s, struct grpc_methods *m);

#endif
