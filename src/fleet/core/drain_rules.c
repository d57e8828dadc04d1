#include "fleet/core/drain_rules.h"

#include "kube/selector.h"

#define HOSTNAME_LABEL "kubernetes.io/hostname"
/* The longest name of a DNS subdomain, which is the form of most objects' names. */
#define OBJECT_NAME_MAX 253

static struct slice metadata(const struct json *object, const char *key)
{
    return json_get_str(json_get(object, "metadata"), key);
}

static bool has_phase(const struct json *pod, const char *phase)
{
    return slice_eq_str(json_get_str(json_get(pod, "status"), "phase"), phase);
}

bool drain_must_evict(const struct json *pod, bool for_good)
{
    if (has_phase(pod, "Succeeded") || has_phase(pod, "Failed"))
        return false;
    json_each (owner, json_get(json_get(pod, "metadata"), "ownerReferences")) {
        const struct slice kind = json_get_str(owner, "kind");
        if (json_get_bool(owner, "controller", false))
            return !slice_eq_str(kind, "DaemonSet") && !slice_eq_str(kind, "Node");
    }
    return for_good;
}

/* The terms of a NodeSelector are alternatives, so only a single one can name one machine. */
static bool names_one_machine(const struct json *node_selector)
{
    const struct json *terms = json_get(node_selector, "nodeSelectorTerms");

    if (!terms || terms->kind != JSON_ARR || terms->n != 1)
        return false;
    json_each (expression, json_get(terms->first, "matchExpressions")) {
        const struct json *values = json_get(expression, "values");
        if (slice_eq_str(json_get_str(expression, "key"), HOSTNAME_LABEL) &&
            slice_eq_str(json_get_str(expression, "operator"), "In") && values && values->n == 1)
            return true;
    }
    return false;
}

bool drain_pod_is_bound(const struct json *pod)
{
    const struct json *spec = json_get(pod, "spec");
    const struct json *affinity = json_get(json_get(spec, "affinity"), "nodeAffinity");

    return json_get(json_get(spec, "nodeSelector"), HOSTNAME_LABEL) ||
           names_one_machine(json_get(affinity, "requiredDuringSchedulingIgnoredDuringExecution"));
}

bool drain_volume_is_bound(const struct json *volume)
{
    const struct json *spec = json_get(volume, "spec");

    return json_get(spec, "local") ||
           names_one_machine(json_get(json_get(spec, "nodeAffinity"), "required"));
}

bool drain_is_object_name(const char *name)
{
    const size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-.");

    return n > 0 && n <= OBJECT_NAME_MAX && !name[n] && *name != '.';
}

static bool is_ready(const struct json *pod)
{
    json_each (condition, json_get(json_get(pod, "status"), "conditions"))
        if (slice_eq_str(json_get_str(condition, "type"), "Ready"))
            return slice_eq_str(json_get_str(condition, "status"), "True");
    return false;
}

/* No budget protects a pod that has not started, or that is being deleted. */
static bool protects(const struct json *budget, const struct json *pod)
{
    if (has_phase(pod, "Pending") || metadata(pod, "deletionTimestamp").n)
        return false;
    return slice_eq(metadata(budget, "namespace"), metadata(pod, "namespace")) &&
           kube_selector_matches(json_get(json_get(budget, "spec"), "selector"),
                                 json_get(json_get(pod, "metadata"), "labels"));
}

static enum drain_verdict check_pod(const struct json *pod, const struct json *budgets,
                                    struct err *e)
{
    const struct json *first = NULL;

    json_each (budget, budgets) {
        if (!protects(budget, pod))
            continue;
        if (first) {
            err_say(e, ERR_UNAVAILABLE,
                    "the disruption budgets %.*s and %.*s both select the pod %.*s/%.*s, which "
                    "Kubernetes therefore never evicts",
                    SLICE_ARG(metadata(first, "name")), SLICE_ARG(metadata(budget, "name")),
                    SLICE_ARG(metadata(pod, "namespace")), SLICE_ARG(metadata(pod, "name")));
            return DRAIN_NEVER;
        }
        first = budget;
    }
    return DRAIN_ALLOWED;
}

/* Returns how many disruptions the budget has to allow at once. */
static int64_t count_needed(const struct json *budget, const struct drain_pod *pods, size_t n)
{
    int64_t bound = 0;
    bool any = false;

    for (const struct drain_pod *p = pods; p < pods + n; p++) {
        if (!protects(budget, p->object) || !is_ready(p->object))
            continue;
        any = true;
        bound += p->is_bound;
    }
    return any ? MAX(bound, INT64_C(1)) : 0;
}

static bool keeps_unready_pod(const struct json *budget, const struct drain_pod *pods, size_t n)
{
    const struct json *status = json_get(budget, "status");
    const struct slice policy =
        json_get_str(json_get(budget, "spec"), "unhealthyPodEvictionPolicy");
    const int64_t desired = json_get_i64(status, "desiredHealthy", 0);
    const bool is_healthy = desired > 0 && json_get_i64(status, "currentHealthy", 0) >= desired;

    if (slice_eq_str(policy, "AlwaysAllow") || is_healthy ||
        json_get_i64(status, "disruptionsAllowed", 0) > 0)
        return false;
    for (const struct drain_pod *p = pods; p < pods + n; p++)
        if (protects(budget, p->object) && !is_ready(p->object))
            return true;
    return false;
}

static enum drain_verdict check_budget(const struct json *budget, const struct drain_pod *pods,
                                       size_t n, struct err *e)
{
    const struct json *status = json_get(budget, "status");
    const struct slice namespace = metadata(budget, "namespace"), name = metadata(budget, "name");
    const int64_t needed = count_needed(budget, pods, n);
    const int64_t desired = json_get_i64(status, "desiredHealthy", 0);
    const int64_t ready = json_get_i64(status, "currentHealthy", 0);
    const int64_t all = MAX(json_get_i64(status, "expectedPods", 0), ready);
    const bool is_current = json_get_i64(status, "observedGeneration", 0) >=
                            json_get_i64(json_get(budget, "metadata"), "generation", 0);

    if (is_current && needed > 0 && all - needed < desired) {
        err_say(e, ERR_UNAVAILABLE,
                "the disruption budget %.*s/%.*s demands %" PRId64 " of %" PRId64
                " pods, and %" PRId64 " would be away",
                SLICE_ARG(namespace), SLICE_ARG(name), desired, all, needed);
        return DRAIN_NEVER;
    }
    const int64_t allowed = is_current ? json_get_i64(status, "disruptionsAllowed", 0) : 0;
    if (needed <= allowed && !keeps_unready_pod(budget, pods, n))
        return DRAIN_ALLOWED;
    err_say(e, ERR_UNAVAILABLE,
            "the disruption budget %.*s/%.*s demands %" PRId64 " pods, and only %" PRId64
            " of %" PRId64 " are ready",
            SLICE_ARG(namespace), SLICE_ARG(name), desired, ready, all);
    return DRAIN_LATER;
}

enum drain_verdict drain_check_budgets(const struct drain_pod *pods, size_t n,
                                       const struct json *budgets, struct err *e)
{
    enum drain_verdict worst = DRAIN_ALLOWED;

    for (const struct drain_pod *p = pods; p < pods + n; p++)
        if (check_pod(p->object, budgets, e) == DRAIN_NEVER)
            return DRAIN_NEVER;
    json_each (budget, budgets) {
        const enum drain_verdict verdict = check_budget(budget, pods, n, e);
        if (verdict == DRAIN_NEVER)
            return verdict;
        worst = MAX(worst, verdict);
    }
    return worst;
}
