/*
 * flows: removes what the kernel's connection tracking remembers of UDP ports of the host.
 *
 * The kernel decides where a flow goes at its first packet, and keeps that for as long as packets
 * come. UDP has no end of a connection, so a steady sender would never reach the pod that has the
 * port now.
 */
#ifndef RKT_NET_FLOWS_H
#define RKT_NET_FLOWS_H

#include "rkt/net/nat.h"

/* Removes the flows to those of the ports that are UDP, at the host's own addresses. Call it after
 * the rules have changed. It does nothing without such a port. A failure is a warning on standard
 * error, because new senders are not affected. */
void flows_forget(const struct nat_port *ports, size_t n);

#endif
