/*
 * What a suspended machine loses in Kubernetes.
 *
 * Kubernetes cannot revoke a certificate, and evicts the pods of a Node that does not report. So
 * kubelet stays logged in, but gets no new pod, and no token, with which its pods log in to vault.
 * The state is on the Node, and goes with it.
 */
#include "fleet/kubernetes/kubernetes.h"

#include "fleet/core/verdict.h"

/* It is a label and a taint. kubelet can change no taint, and no label with this prefix. */
#define MARK      "node-restriction.kubernetes.io/stead-suspended"
#define ADMISSION "admissionregistration.k8s.io/v1"
#define NAME      "stead-suspended"

static const char policy[] =
    "apiVersion: " ADMISSION "\nkind: ValidatingAdmissionPolicy\nmetadata: {name: " NAME "}\n"
    "spec:\n"
    "  paramKind: {apiVersion: v1, kind: Node}\n"
    "  matchConstraints:\n"
    "    resourceRules:\n"
    "    - {apiGroups: ['', certificates.k8s.io], apiVersions: ['*'], operations: [CREATE],\n"
    "       resources: [serviceaccounts/token, certificatesigningrequests]}\n"
    "  validations:\n"
    "  - expression: request.userInfo.username != 'system:node:' + params.metadata.name\n"
    "    reason: Forbidden\n"
    "    message: the machine is suspended until it passes attestation\n";

static const char binding[] =
    "apiVersion: " ADMISSION "\nkind: ValidatingAdmissionPolicyBinding\n"
    "metadata: {name: " NAME "}\n"
    "spec:\n"
    "  policyName: " NAME "\n"
    "  validationActions: [Deny]\n"
    "  paramRef: {selector: {matchLabels: {" MARK ": ''}}, parameterNotFoundAction: Allow}\n";

/* A patch replaces all taints, so it names the version that they were read from. */
static struct json *patch_for(struct arena *a, const struct json *node, bool suspended)
{
    const char *version = text_member(a, json_get(node, "metadata"), "resourceVersion");
    struct json *patch = json_obj(a), *taints = json_arr(a);
    struct json *metadata = text_object(a, "resourceVersion", version, NULL);

    json_each (taint, json_get(json_get(node, "spec"), "taints"))
        if (!slice_eq_str(json_get_str(taint, "key"), MARK))
            json_add(taints, json_clone(a, taint));
    if (suspended)
        json_add(taints, text_object(a, "key", MARK, "effect", "NoSchedule", NULL));
    json_set_cstr(roster_part(a, metadata, "labels"), MARK,
                  suspended ? json_cstr(a, "") : json_null(a));
    json_set_cstr(patch, "metadata", metadata);
    json_set_cstr(roster_part(a, patch, "spec"), "taints", taints);
    return patch;
}

static int add_policy(struct fleet *f, struct err *e)
{
    const int r = kubernetes_apply(f, "/apis/" ADMISSION "/validatingadmissionpolicies/" NAME,
                                   policy, KUBE_QUICK_MS, e);

    return r
               ?: kubernetes_apply(f, "/apis/" ADMISSION "/validatingadmissionpolicybindings/" NAME,
                                   binding, KUBE_QUICK_MS, e);
}

int kubernetes_enforce(struct fleet *f, const struct machine *m, struct err *e)
{
    struct https_request rq = {
        .method = "GET",
        .path = text_fmt(&f->a, "/api/v1/nodes?fieldSelector=metadata.name%%3D%s", m->name),
        .timeout_ms = KUBE_QUICK_MS};
    struct json *list = NULL, *response;

    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    int r = machine_is_suspended(m) ? add_policy(f, e) : 0;
    r = r ?: kubernetes_send(f, rq, 0, &list, e);
    rq.method = "PATCH";
    rq.type = "application/merge-patch+json";
    rq.path = text_fmt(&f->a, "/api/v1/nodes/%s", m->name);
    json_each (node, json_get(list, "items")) {
        rq.body = patch_for(&f->a, node, machine_is_suspended(m));
        r = r ?: kubernetes_send(f, rq, 0, &response, e);
    }
    return r;
}
