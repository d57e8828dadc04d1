/*
 * kernel: reads entries from the kernel and changes them there, by rtnetlink.
 *
 * What is flanneld's own is decided here, and always lies within its network:
 * - a route with the protocol number KERNEL_PROTOCOL, or an onlink route through one of its
 *   devices, which is what the original leaves behind;
 * - a permanent neighbour on one of its devices;
 * - a forwarding entry on one of its devices for the MAC address of such a neighbour.
 *
 * The original's other routes cannot be told from an operator's `ip route add`. They are never
 * removed, but a route to the same subnet is put in front of them.
 */
#ifndef FLANNEL_KERNEL_H
#define FLANNEL_KERNEL_H

#include "flannel/entries.h"
#include "flannel/model/network.h"
#include "net/nl.h"

/* `ip route show proto 70` lists the routes. iproute2 has no name for this number. */
#define KERNEL_PROTOCOL 70

struct scope {
    struct cidr network[FAMILIES];
    struct cidr former[FAMILIES]; /* The network of an earlier configuration, or zeros. */
    uint32_t device[FAMILIES];    /* Interface indexes, or 0. */
};

/* Fills the empty list *ret, sorted, with the entries in scope. Returns 0 or a negated errno. */
int kernel_read(int fd, const struct scope *scope, struct entries *ret);

struct kernel_counts {
    uint64_t changes, failures;
};
/* Makes the changes of entries_diff in batches, and adds their numbers to counts. One that fails
 * does not hold up the others. Returns 0, or the first failure. */
int kernel_apply(int fd, const struct entries *present, const struct entries *wanted,
                 struct kernel_counts *counts, struct err *e);
/* Appends the request for one change. It is pure. */
void kernel_put_change(struct nl_msg *m, enum change what, const struct entry *entry);

/* Returns the index of the device named flannel... that has this address with a full mask, as
 * kernel_set_address and the original leave it, or 0. */
uint32_t kernel_find_device(int fd, const struct ip *address);
/* Gives the device of that family the address, and removes its other addresses that are in scope.
 * Returns 0 or a negated errno. */
int kernel_set_address(int fd, const struct scope *scope, enum family f, const struct ip *address);

#endif
