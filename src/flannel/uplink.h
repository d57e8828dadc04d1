/* uplink: the interface and the addresses by which this host reaches the others. */
#ifndef FLANNEL_UPLINK_H
#define FLANNEL_UPLINK_H

#include "flannel/options.h"
#include "net/iface.h"

/* Hosts in further prefixes of the interface are not seen as neighbours, and get the tunnel. */
#define UPLINK_PREFIXES_MAX 16

struct uplink {
    struct iface iface;
    struct ip address[FAMILIES]; /* For each family that the network has. */
    struct cidr prefixes[UPLINK_PREFIXES_MAX];
    size_t nprefixes;
};

/* Brings *u, which is zeroed at first, up to date. It stays with its interface and addresses while
 * they exist, and otherwise chooses as the flags say. After a failure *u is unchanged. */
int uplink_update(int fd, const struct options *o, const struct network *net, struct uplink *u,
                  struct err *e);
/* Whether the address is reached without a router. */
bool uplink_is_neighbour(const struct uplink *u, const struct ip *ip);

#endif
