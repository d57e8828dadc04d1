/*
 * drain_rules: which pods a drain evicts, and whether their disruption budgets allow that. The
 * module is pure, and takes Kubernetes' objects as JSON.
 *
 * A pod that is bound to its machine has no replacement before the machine is back. So a budget has
 * to allow all of its bound pods to be away at once, but the others only one at a time.
 */
#ifndef FLEET_DRAIN_RULES_H
#define FLEET_DRAIN_RULES_H

#include "wire/json/json.h"

struct drain_pod {
    const struct json *object;
    bool is_bound;
};

enum drain_verdict {
    DRAIN_ALLOWED,
    DRAIN_LATER, /* A disruption budget allows the eviction once more of its pods are ready. */
    DRAIN_NEVER, /* A budget or the number of its pods has to change first. */
};

/* Whether a drain has to evict this Pod. One without a controller would be lost, so it stays unless
 * the machine leaves for good. */
bool drain_must_evict(const struct json *pod, bool for_good);
/* Whether the Pod's own selectors name one machine. */
bool drain_pod_is_bound(const struct json *pod);
/* Whether only one machine can mount the PersistentVolume. */
bool drain_volume_is_bound(const struct json *volume);

/* Whether a ReplicaSet, a StatefulSet, a claim or a volume can have this name. The API server takes
 * any text in a reference to them, so only such a name may become part of a request's path. */
bool drain_is_object_name(const char *name);

/* Checks the evictions of n pods against an array of PodDisruptionBudgets, as Kubernetes'
 * "API-initiated Eviction" describes. Returns the worst result. Unless that is DRAIN_ALLOWED, e
 * names the budget. */
enum drain_verdict drain_check_budgets(const struct drain_pod *pods, size_t n,
                                       const struct json *budgets, struct err *e);

#endif
