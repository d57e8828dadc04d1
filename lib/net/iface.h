/*
 * iface: interfaces, their addresses and routes, by rtnetlink.
 *
 * fd is a socket of nl_open(NETLINK_ROUTE); what it does happens in the network namespace in which
 * it was opened, so that nobody has to enter one but to open it. All return 0 or a negated errno.
 */
#ifndef NET_IFACE_H
#define NET_IFACE_H

#include <net/if.h>

#include "net/ip.h"
#include "net/mac.h"
#include "net/nl.h"

struct iface {
    uint32_t index;
    uint32_t flags; /* IFF_... */
    uint32_t mtu;
    uint32_t master; /* index of the bridge it is a port of; 0: none */
    char name[IFNAMSIZ];
    char kind[16]; /* "veth", "bridge"; "" for others */
    char mac[MAC_TEXT];
};

/* A socket in the network namespace that nsfd is open on; this process stays where it is. */
int iface_open_in(int nsfd);

/* -ENODEV when there is none of that name. */
int iface_get(int fd, const char *name, struct iface *ret);
int iface_get_index(int fd, uint32_t index, struct iface *ret);
/* A cable: one end here, called name, the other in the namespace peer_ns is open on. mtu 0: the
 * kernel's. -EEXIST when either name is taken. */
int iface_add_veth(int fd, const char *name, const char *peer, int peer_ns, uint32_t mtu);
/* Its MAC address is drawn, so that it does not change with the ports that come and go. */
int iface_add_bridge(int fd, const char *name, uint32_t mtu);
/* Its other end goes with it. What is not there is good. */
int iface_remove(int fd, const char *name);
int iface_up(int fd, uint32_t index);
int iface_set_promisc(int fd, uint32_t index);
int iface_set_master(int fd, uint32_t index, uint32_t bridge);
/* A bridge's port sends back what came from it. */
int iface_set_hairpin(int fd, uint32_t index);

/* route: whether the kernel adds the route to the address's network. One that is there is good. */
int iface_add_address(int fd, uint32_t index, const struct cidr *a, bool route);
int iface_remove_address(int fd, uint32_t index, const struct cidr *a);
/* The addresses of an interface (index 0: of all): calls found for each. */
int iface_addresses(int fd, uint32_t index,
                    void (*found)(void *ctx, uint32_t index, const struct cidr *a), void *ctx);

struct route {
    struct cidr dst;
    struct ip gateway, src; /* family 0: none */
    uint32_t index;
    uint8_t scope; /* RT_SCOPE_... */
};
/* One that is there is good when replace, else -EEXIST. */
int iface_add_route(int fd, const struct route *r, bool replace);
/* Sets ret->index to the interface through which packets to that address leave, and ret->src to
 * their source address. */
int iface_towards(int fd, const struct ip *to, struct route *ret);
/* The interface of the first default route of IPv4 in the main table, or 0 if there is none. */
int iface_default(int fd, uint32_t *ret_index);
/* The same for AF_INET or AF_INET6. */
int iface_default_of(int fd, uint8_t family, uint32_t *ret_index);

#endif
