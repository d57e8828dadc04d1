/* grpc_budget: how calls keep within the budget of wire/http/send_budget.h. */
#ifndef WIRE_GRPC_BUDGET_H
#define WIRE_GRPC_BUDGET_H

#include "wire/grpc/grpc.h"
#include "wire/http/send_budget.h"

/* Gives the calls a budget of max bytes, which m owns. Before the first call, pass it to
 * io_server_set_budget for every server that leads to m. */
struct send_budget *grpc_methods_set_budget(struct grpc_methods *m, size_t max);
const struct send_budget *grpc_methods_budget(const struct grpc_methods *m);

/* Returns whether the call may be given a whole message of n bytes now. Pass SIZE_MAX if the size
 * is unknown. A refusal has the server make room, so ask again later. */
bool grpc_call_affords(struct grpc_call *c, size_t n);
/* Returns how many bytes a streaming call may be given now. */
size_t grpc_call_room(const struct grpc_call *c);
/* Sends the next bytes of one framed message, and nothing else may be sent until its last. A
 * carried call keeps the pieces until it has all, so it has to afford the whole. A call that ends
 * earlier is UNAVAILABLE to its client, so it must be safe to repeat. */
void grpc_call_send_piece(struct grpc_call *c, const struct slice *parts, size_t nparts, bool last);
/* Has on_writable called once the call has room, has little queued, and affords n bytes. */
void grpc_call_await_room(struct grpc_call *c, size_t n);

/* Makes those calls after a flush of the connection. Returns whether there were any. */
bool grpc_wake_waiting(struct send_account *a);
/* Returns the account of the peer's connection, or NULL without a budget. */
struct send_account *grpc_account_of(const struct grpc_methods *m, const struct http_peer *peer);

#endif
