/*
 * listeners: a server's ports at those addresses of the setting `names` that its interfaces have.
 *
 * etcd and the API server listen only at the machine's own address, and the agent passes
 * connections on to them. So a new address restarts nothing, and no port opens on a network that
 * the operator has not named. vault decides by the client's address, so it listens there itself
 * (vault/server/aliases.h).
 */
#ifndef FLEET_LISTENERS_H
#define FLEET_LISTENERS_H

#include "fleet/fleet.h"
#include "io/server.h"

/* Follows the setting in view and the machine's addresses until the process ends, and borrows all
 * arguments for that long. It is called once, and does nothing on a worker. Failures are logged. */
void listeners_start(uv_loop_t *loop, const struct fleet *view, struct io_server *agent,
                     struct tls_context *tls);

#endif
