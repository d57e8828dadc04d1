/*
 * subnet: whether a pod's address is this machine's to announce. A flanneld that has started
 * without etcd uses its last subnet, which another machine may have by now.
 */
#ifndef ANNOUNCE_SUBNET_H
#define ANNOUNCE_SUBNET_H

#include "base/err.h"
#include "net/ip.h"

/* Returns 0, -EAGAIN until flanneld has reached etcd, or ERR_CONFIG if the subnet is lost. */
int subnet_check(const struct ip *ip, struct err *e);

#endif
