/*
 * localnet: lets 127.0.0.1 leave the host towards pods whose ports are forwarded, and no longer.
 *
 * The kernel's setting for that (route_localnet) belongs to an interface, and also lets such
 * packets in. A rule that drops them goes with the pod's table, but a bridge stays. So each table
 * has a mark, an empty chain named after the interface; when there is no other mark, the setting is
 * taken back before the table goes.
 */
#ifndef RKT_NET_LOCALNET_H
#define RKT_NET_LOCALNET_H

#include "net/ip.h"

#define LOCALNET_MARK_MAX 32

/* The mark for a pod's table; "" when the administrator has set it for good. A negated errno. */
int localnet_mark(const struct ip *pod, char ret[static LOCALNET_MARK_MAX]);
/* When the table is there, with its mark and the rule. */
int localnet_open(const char *mark);
/* The mark that a table has; "" when it has none. */
void localnet_find(const char *table, char ret[static LOCALNET_MARK_MAX]);
/* Takes the setting back unless another table than `but` has the mark. To be called before the
 * table is removed, and after: another pod may have come or gone meanwhile. */
void localnet_settle(const char *mark, const char *but);

#endif
