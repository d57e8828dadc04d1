/* unix_listener: the socket of a listener "unix". Its clients have no address. */
#ifndef VAULT_SERVER_UNIX_LISTENER_H
#define VAULT_SERVER_UNIX_LISTENER_H

#include "io/server.h"
#include "vault/core/listener_conf.h"

/* Listens at l->path. It changes the umask for a moment, so no other thread may create files.
 * Returns 0, ERR_CONFIG for an unknown user or group, or an errno. */
int unix_listener_open(struct io_server *io, const struct listener_conf *l, struct err *e);

#endif
