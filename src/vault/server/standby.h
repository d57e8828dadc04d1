/* standby: what a node that is not active does with a request. */
#ifndef VAULT_SERVER_STANDBY_H
#define VAULT_SERVER_STANDBY_H

#include "vault/core/vault.h"

/* Whether the request is to be served here as by the active node; then cluster_leave must follow.
 * A request that a standby cannot serve waits briefly for some node to become active. */
bool standby_admit(struct request *rq);
/* Waits briefly until the store has what the log has now. v has a cluster. */
void standby_catch_up(struct vault *v);
/* Serves what concerns only this node, and redirects the rest. Returns as a handler does. */
int standby_process(struct request *rq);

#endif
