/*
 * server_aliases: further addresses of a listener, which can change while the server runs.
 */
#ifndef IO_SERVER_ALIASES_H
#define IO_SERVER_ALIASES_H

#include "io/server.h"
#include "net/ip.h"

/* Makes a TCP listener (as in http_peer.listener) also accept at these n addresses, instead of
 * those of the last call. The machine need not have them yet, and open connections stay. Returns 0,
 * or the negated errno of the last address that failed; the others are served. */
int io_server_set_aliases(struct io_server *s, size_t listener, const struct ip *addresses,
                          size_t n, struct err *e);

#endif
