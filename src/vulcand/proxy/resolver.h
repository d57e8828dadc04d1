/*
 * resolver: the addresses of one host name, looked up in the background and cached.
 *
 * One lookup runs at a time. Once a name has addresses, nobody waits for it again: old addresses
 * are used while new ones are fetched, and stay if that fails.
 */
#ifndef VULCAND_PROXY_RESOLVER_H
#define VULCAND_PROXY_RESOLVER_H

#include <netinet/in.h>

#include "net/ip.h"
#include "vulcand/proxy/scheduler.h"

#define RESOLVER_ADDRESSES_MAX 8              /* Each is tried in turn, within one dial timeout. */
#define RESOLVER_FRESH_NS      (5 * NS_PER_S) /* getaddrinfo does not tell the TTL. */
#define RESOLVER_FAILED_NS     NS_PER_S       /* for which a failure is remembered */

struct resolver {
    struct ip addresses[RESOLVER_ADDRESSES_MAX]; /* IPv4 first */
    size_t n_addresses;

    char *host;
    uint64_t expiry_ns;
    struct lookup *lookup; /* NULL while none runs */
    struct list waiters;
};

/* A task that waits. list_del on its link ends the wait. */
struct resolver_waiter {
    struct list link;
    struct task *task;
};

void resolver_init(struct resolver *r, const char *host);
void resolver_deinit(struct resolver *r);
/* Returns 1 if there are addresses, 0 if the waiter's task will be woken to ask again, or -ENXIO if
 * the name has none. */
int resolver_get(struct resolver *r, struct resolver_waiter *waiter);

union socket_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Returns the size of *ret for bind(2) and connect(2). */
socklen_t socket_address_make(const struct ip *ip, uint16_t port, union socket_address *ret);
/* Returns the port and, in *ret_ip, the address, with IPv4 unmapped. Other families give zeros. */
uint16_t socket_address_split(const union socket_address *a, struct ip *ret_ip);

#endif
