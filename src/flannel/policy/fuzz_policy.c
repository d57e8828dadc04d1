/* Each line of the input is an object, which counts as a policy, a pod or a namespace by its kind.
 */
#include "flannel/policy/compile.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    __attribute__((cleanup(arena_deinit))) struct arena a = {.max = 1 << 24};
    struct slice rest = slice_of(data, size);
    struct ruleset first = {0}, second = {0};
    struct cluster c;
    struct json *json;

    cluster_init(&c, "here");
    c.subnet[V4] = (struct cidr){{AF_INET, {10}}, 24};
    c.nodes = xcalloc(++c.n_nodes, sizeof *c.nodes);
    c.nodes[0] = (struct node){{{AF_INET, {192, 0, 2, 1}}}, {{AF_INET, {10, 0, 1}}}};
    c.leases.v = xcalloc(++c.leases.n, sizeof *c.leases.v);
    c.leases.v[0] = (struct cni_lease){{AF_INET, {10, 0, 0, 2}}, xstrdup("a/a/")};
    for (; rest.n && json_parse_front(&a, &rest, &json, NULL) == 0; arena_reset_wipe(&a)) {
        const struct slice kind = json_get_str(json, "kind");
        struct kube_store *store = slice_eq_str(kind, "Pod")         ? &c.pods
                                   : slice_eq_str(kind, "Namespace") ? &c.namespaces
                                                                     : &c.policies;
        (void)kube_store_ops.put(store, json, false, NULL);
    }
    map_for_each (it, &c.policies.objects.map) {
        const struct policy *p = it->value;
        assert(p->isolates[INGRESS] || p->isolates[EGRESS]);
    }
    cluster_compile(&c, &first);
    cluster_compile(&c, &second);
    assert(ruleset_equal(&first, &second));
    for (size_t i = 0; i < first.n; i++) {
        const struct rule *r = &first.rules[i];
        assert(r->pod.set || r->pod.first.family == family_af(r->family));
        assert(r->first_port <= r->last_port && ip_cmp(&r->peer.first, &r->peer.last) <= 0);
    }
    ruleset_deinit(&first);
    ruleset_deinit(&second);
    cluster_deinit(&c);
    return 0;
}
