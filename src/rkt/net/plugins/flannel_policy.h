/*
 * flannel_policy: keeps a pod of Kubernetes from starting before flanneld has its network policies
 * in the kernel. net/subnet_env.h describes the exchange.
 */
#ifndef RKT_NET_PLUGINS_FLANNEL_POLICY_H
#define RKT_NET_PLUGINS_FLANNEL_POLICY_H

#include "base/arena.h"
#include "base/err.h"

/* Returns "NAMESPACE/NAME/UID" from the text of CNI_ARGS, or NULL if that lacks one of them. */
const char *flannel_policy_pod(struct arena *a, const char *args);
/* Waits up to 20 seconds for the flanneld that writes subnet_file. Returns 0, a negated errno, or
 * ERR_UNAVAILABLE with what flanneld is waiting for. */
int flannel_policy_await(const char *subnet_file, const char *pod, struct err *e);

#endif
