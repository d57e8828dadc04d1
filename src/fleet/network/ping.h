/*
 * ping: echo requests over IPv4 (RFC 792) and IPv6 (RFC 4443), which need CAP_NET_RAW.
 */
#ifndef FLEET_PING_H
#define FLEET_PING_H

#include <stddef.h>

/* Sends a request of at least 48 bytes, including the IP header, which must not be fragmented.
 * Returns 1 if it is answered, 0 if not within 2.1 seconds, or a negated errno. */
int ping(const char *address, size_t size);
/* Returns the MTU that this machine assumes on the way there, or 0 if it has no route. */
size_t ping_route_mtu(const char *address);

#endif
