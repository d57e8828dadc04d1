#include "flannel/policy/cluster.h"

static void *parse_policy(void *ctx, const struct json *json)
{
    ((struct cluster *)ctx)->urgent = true;
    return policy_parse(json);
}

static void *parse_pod(void *ctx, const struct json *json)
{
    struct cluster *c = ctx;
    struct pod *pod = pod_parse(json, c->node);

    c->urgent |= pod && pod->local;
    return pod;
}

static void *parse_namespace(void *ctx, const struct json *json)
{
    return labels_parse(json);
}

void cluster_init(struct cluster *c, const char *node)
{
    *c = (struct cluster){.node = node,
                          .policies = {parse_policy, policy_free, c},
                          .pods = {parse_pod, pod_free, c},
                          .namespaces = {parse_namespace, free}};
}

void cluster_deinit(struct cluster *c)
{
    kube_store_deinit(&c->policies);
    kube_store_deinit(&c->pods);
    kube_store_deinit(&c->namespaces);
    for (enum family f = V4; f < FAMILIES; f++)
        buf_deinit(&c->others[f]);
}
