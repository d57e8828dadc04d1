/*
 * aliases: listening at all addresses of a certificate, as a fleet's setting `names` needs it.
 *
 * Behind a proxy, CIDR bounds and the audit log would see the proxy's address. With the PROXY
 * protocol, every user of the proxy's machine could claim any address.
 */
#ifndef VAULT_SERVER_ALIASES_H
#define VAULT_SERVER_ALIASES_H

#include "io/server.h"
#include "vault/server/conf.h"

/* The first listener outside loopback whose certificate and key are both in the file
 * $STEAD_VAULT_LISTEN_CERT then also accepts at the other addresses that this certificate lists,
 * except loopback. Failures are logged. */
void aliases_update(struct io_server *io, const struct server_conf *c);

#endif
