/*
 * proxy_header: the line with which a load balancer says for whom it connects (PROXY protocol,
 * version 1): "PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\r\n", before all else, TLS too. Pure.
 */
#ifndef WIRE_PROXY_HEADER_H
#define WIRE_PROXY_HEADER_H

#include "base/slice.h"

#define PROXY_HEADER_MAX 107u /* bytes with the line's end, as the protocol has it */

struct proxy_header {
    size_t n;      /* its bytes; 0: there is none */
    char addr[46]; /* of the client; "": not said ("UNKNOWN") */
    uint16_t port;
};

/* What the bytes of a connection begin with. 0; 1: more have to come; -EPROTO: it begins as such a
 * line and is none. */
int proxy_header_read(struct slice in, struct proxy_header *ret);

#endif
