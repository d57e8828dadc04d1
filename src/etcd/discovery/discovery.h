/*
 * discovery: at its first start a member registers in another store, and waits there until all who
 * found the cluster with it have done so (--discovery, --discovery-token). Keys, values and ids are
 * upstream's, so that both kinds of members find each other.
 */
#ifndef ETCD_DISCOVERY_H
#define ETCD_DISCOVERY_H

#include "etcd/server/conf.h"

/* Before the member opens. Does nothing without those flags, or when the member has data. Else it
 * blocks, for as long as others are missing or the service cannot be reached, and then puts
 * --initial-cluster and its token in the place of the flags. SIGINT and SIGTERM meanwhile end the
 * process with status 0. 0, or negative with what to do. */
int discovery_settle(struct etcd_conf *c, struct err *e);

#endif
