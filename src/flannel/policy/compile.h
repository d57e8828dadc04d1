/*
 * compile: turns a cluster's policies into the ruleset of one host. The module is pure.
 *
 * A pod runs before its address reaches the API server. stead's CNI plugin records the address and
 * waits for the rules, but another plugin does neither. So while an isolated pod of this host is
 * starting, the addresses of the subnet that are not known to be another pod's are held closed.
 */
#ifndef FLANNEL_POLICY_COMPILE_H
#define FLANNEL_POLICY_COMPILE_H

#include "flannel/policy/ruleset.h"
#include "flannel/policy/cluster.h"

struct compile_counts {
    uint64_t isolated, starting; /* Pods of this host, and those of them that are starting. */
};

/* Fills the empty ruleset. The result does not depend on the order in which objects arrived. */
struct compile_counts cluster_compile(const struct cluster *cluster, struct ruleset *out);

#endif
