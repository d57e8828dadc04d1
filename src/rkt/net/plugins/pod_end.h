/*
 * pod_end: the cable between a pod and the host, and its end in the pod.
 */
#ifndef RKT_NET_PLUGINS_POD_END_H
#define RKT_NET_PLUGINS_POD_END_H

#include "net/iface.h"
#include "rkt/net/plugins/plugin.h"

struct cable {
    int host_fd, pod_fd; /* rtnetlink in either namespace */
    struct iface host, pod;
    bool made;
};

/* Makes the cable: CNI_IFNAME in the pod, and on the host a name that is the same for the same pod
 * and interface. One that a crash has left is replaced. result gets the two interfaces, the pod's
 * last; its addresses are said to be there. k begins with descriptors of -1, and is to be closed
 * either way. */
int cable_make(struct plugin_call *c, struct cable *k, struct cni_result *result, struct err *e);
void cable_close(struct cable *k);
static inline void cleanup_cable_p(struct cable *k)
{
    cable_close(k);
}
#define cleanup_cable __attribute__((cleanup(cleanup_cable_p)))

/* Removes it, with or without the pod's namespace; what is not there is good. */
int cable_remove(struct plugin_call *c, struct err *e);

/* Up, with the addresses and routes of result. by_gateway: neighbours are reached through the
 * gateway too, as nothing else is at the cable's other end. */
int pod_end_configure(const struct cable *k, const struct cni_result *result, bool by_gateway,
                      struct err *e);
/* Whether the interface in the pod still has the addresses of prev. */
int pod_end_check(struct plugin_call *c, struct err *e);

/* For a new interface of the host, before a pod can reach it: one that calls itself a router gets
 * none of the host's IPv6 packets. */
int ignore_routers(const char *ifname);
/* Lets the host pass packets on, for the families in result. */
int enable_forwarding(const struct cni_result *result, struct err *e);
/* Hides the pod's addresses behind the host's, when the configuration says ipMasq; and undoes it.
 */
int masquerade(struct plugin_call *c, const struct cni_result *result, struct err *e);
int masquerade_end(struct plugin_call *c, struct err *e);
/* Leaves the pod nobody but the host to talk to, when the configuration says hostOnly.
 * masquerade_end undoes it too. */
int isolate(struct plugin_call *c, const struct cable *k, struct err *e);
/* "dns" of the configuration wins over what was answered. */
void set_dns(struct plugin_call *c, struct cni_result *result);

#endif
