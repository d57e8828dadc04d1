/*
 * nat: what a pod needs of nftables, each in a table of its own.
 *
 * A table appears and vanishes in one transaction, so a crash leaves none or a whole one, and
 * removing needs no more than its name. All work in the present network namespace and return 0 or a
 * negated errno.
 */
#ifndef RKT_NET_NAT_H
#define RKT_NET_NAT_H

#include "base/err.h"
#include "net/ip.h"

#define NAT_PORTS_MAX 256 /* forwarded to one pod */
#define NAT_NAME_MAX  64  /* a table's name, with the NUL */

struct nat_port {
    uint8_t proto; /* IPPROTO_TCP, IPPROTO_UDP... */
    uint16_t host, pod;
    struct ip host_ip; /* family 0: any of the host's */
};

/* "PREFIX-HASH": a name that is the same for the same pod and interface. */
void nat_name(const char *prefix, const char *id, const char *ifname,
              char out[static NAT_NAME_MAX]);

/* What the pod sends outside its networks seems to come from the host. v: its addresses. */
int nat_masquerade(const char *table, const struct cidr *v, size_t n);
/* Connections to the host's ports go to the pod, also those that come from the host itself. mark:
 * the name of a chain that says something to others, or "". */
int nat_forward(const char *table, const struct cidr *pod, const struct nat_port *ports, size_t n,
                const char *mark);
/* The host passes on nothing between this interface and others, but for forwarded ports. */
int nat_isolate(const char *table, const char *ifname);
/* One that is not there is good. */
int nat_remove(const char *table);
bool nat_exists(const char *table);
/* Sets e for what one of these returned. */
int nat_failed(struct err *e, int r, const char *what);

#endif
