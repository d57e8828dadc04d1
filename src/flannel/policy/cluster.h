/* cluster: all that a host's ruleset depends on. The module is pure. */
#ifndef FLANNEL_POLICY_CLUSTER_H
#define FLANNEL_POLICY_CLUSTER_H

#include "flannel/policy/policy.h"
#include "kube/store.h"

struct cluster {
    const char *node;
    struct kube_store policies, pods, namespaces; /* A namespace is kept as its labels. */
    struct cidr subnet[FAMILIES];
    struct buf others[FAMILIES]; /* The addresses of pods that are not Kubernetes', as in a set. */
    bool urgent;                 /* It is set when a policy arrives, or a pod of this host. */
};

/* The cluster must not move afterwards. node is borrowed. */
void cluster_init(struct cluster *c, const char *node);
void cluster_deinit(struct cluster *c);

#endif
