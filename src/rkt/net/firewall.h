/*
 * firewall: notices a firewall of the host that drops what pods send to other machines.
 *
 * Docker and ufw set the policy of the forward hook to drop, and a rule in one of our tables cannot
 * overrule that. The firewall is the administrator's, who may use it to restrict pods, so it is
 * only read. Rules of iptables-legacy are not seen.
 */
#ifndef RKT_NET_FIREWALL_H
#define RKT_NET_FIREWALL_H

#include <stdio.h>

#include "rkt/net/info.h"

/* Prints a warning with the commands that let the network through, for each table that drops
 * forwarded packets by its policy and has no rule about the pod's address as a source. */
void firewall_warn(const struct net_info *net, FILE *out);

#endif
