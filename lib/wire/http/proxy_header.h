/*
 * proxy_header: the line with which a load balancer says for whom it connects (PROXY protocol,
 * version 1): "PROXY TCP4 192.0.2.7 192.0.2.1 51234 8200\r\n", before all else, TLS too.
 * Version 2 says the same in binary. Pure.
 */
#ifndef WIRE_PROXY_HEADER_H
#define WIRE_PROXY_HEADER_H

#include "base/slice.h"
#include "net/ip.h"

#define PROXY_HEADER_MAX 107u /* bytes with the line's end, as the protocol has it */

#define PROXY_HEADER_V2_MAX 4096u /* bytes with the extensions, which are skipped */

/* The ends of the client's connection. An address of family 0 is not known. */
struct proxy_endpoints {
    struct ip source, destination;
    uint16_t source_port, destination_port;
};

struct proxy_header {
    size_t n;      /* its bytes; 0: there is none */
    char addr[46]; /* of the client; "": not said ("UNKNOWN") */
    uint16_t port;
    struct proxy_endpoints endpoints;
};

/* What the bytes of a connection begin with. 0; 1: more have to come; -EPROTO: it begins as such a
 * line and is none. */
int proxy_header_read(struct slice in, struct proxy_header *ret);
/* The same for version 2 (section 2.2 of the protocol). */
int proxy_header_read_v2(struct slice in, struct proxy_header *ret);

/* Writes a header of version 1 or 2 and returns its size. If ends is NULL or lacks an address, the
 * header says that the client is unknown. */
size_t proxy_header_write(int version, const struct proxy_endpoints *ends,
                          uint8_t out[static PROXY_HEADER_MAX + 1]);

#endif
