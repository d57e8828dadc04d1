/*
 * backend: the ways in which packets get from one host's subnet to another's.
 *
 * A backend says what it wants, and reconcile.c makes it so. Its functions are called again and
 * again, on the loop's thread, and must not wait. Each may be NULL.
 */
#ifndef FLANNEL_BACKEND_H
#define FLANNEL_BACKEND_H

#include <uv.h>

#include "flannel/entries.h"
#include "flannel/model/table.h"
#include "flannel/uplink.h"
#include "net/link.h"

/* A function's outcome when its work goes on. The backend calls host->wake when it has ended. */
#define BACKEND_PENDING 1

/* This host, as a backend sees it. */
struct host {
    uv_loop_t *loop;
    int fd; /* An rtnetlink socket. */
    const struct options *options;
    struct network network;
    struct uplink uplink;
    uint32_t mtu;           /* For pods, and for the backend's devices. */
    struct lease self;      /* It has subnets while the host holds them. */
    bool has_policy_socket; /* The CNI plugin is to wait for the rules of each pod. */
    /* Schedules a reconciliation. With `check` it prepares and checks everything again. */
    void (*wake)(struct host *h, bool check);

    /* The backend sets these two, and self.data. They are zero when it starts. */
    uint32_t device[FAMILIES]; /* Interface indexes. Each gets the first address of the subnet. */
    void *state;
};

static inline bool holds_subnet(const struct host *h)
{
    return h->self.subnet[V4].ip.family || h->self.subnet[V6].ip.family;
}

/* The usable leases of the other hosts with this backend. */
struct peers {
    const struct row **v;
    size_t n;
};

struct backend {
    const char *type;
    unsigned overhead;    /* The bytes that it adds to a packet. */
    unsigned overhead_v6; /* The same in a network with IPv6, if that is more. */
    bool takes_mtu;       /* It has the option MTU. */
    bool ipv4_only;
    bool untyped;  /* Its leases have no BackendType. */
    bool commands; /* It runs commands, so it is not started or changed without a restart. */
    unsigned data; /* The kind of lease_data that a peer must have, or DATA_NONE. */

    /* Makes or repairs the devices. Returns 0, BACKEND_PENDING or a negative code. */
    int (*prepare)(struct host *h, struct err *e);
    /* Adds the entries for the whole network of one family. It is pure. */
    void (*plan_network)(const struct host *h, enum family f, struct entries *wanted);
    /* Adds the entries for a peer that has a subnet and an address of that family. It is pure. */
    void (*plan_peer)(const struct host *h, const struct lease *peer, enum family f,
                      struct entries *wanted);
    /* Keeps what is not an entry. With `check`, it trusts nothing that it remembers of the kernel.
     * Returns 0, BACKEND_PENDING or a negative code. */
    int (*sync)(struct host *h, const struct peers *peers, bool check, struct err *e);
    /* Frees the state. What is in the kernel stays, so that traffic flows during a restart. */
    void (*stop)(struct host *h);
};

extern const struct backend backend_vxlan, backend_host_gw, backend_ipip, backend_udp,
    backend_wireguard, backend_extension;

/* Returns the backend for this configuration, or NULL with the reason in e. */
const struct backend *backend_find(const struct network *net, struct err *e);
/* Returns why the backend cannot reach the host of this lease, or NULL if it can. */
const char *backend_refuses(const struct backend *b, const struct network *net,
                            const struct lease *peer);
/* link_ensure, with a message for the operator. */
int backend_ensure_link(struct host *h, const struct link_spec *spec, enum family f, struct err *e);

#endif
