/*
 * What a suspended machine loses in Kubernetes.
 *
 * Kubernetes cannot revoke a certificate, and only a webhook can deny a read. So each server lists
 * the suspended Nodes in the match condition of a webhook that denies everything, and its API
 * server reloads that file. No other request reaches the webhook, and its failure is a denial too.
 * A watch is authorized only when it begins, so api_cas.h then restarts the API server.
 */
#include "fleet/kubernetes/kubernetes.h"

#include "fleet/core/kube_rules.h"
#include "fleet/core/verdict.h"

/* The label and the taint of a suspended Node. kubelet can change no taint, and no label with this
 * prefix. */
#define MARK "node-restriction.kubernetes.io/stead-suspended"
/* The user of a pod's token has its Node in this extra field. */
#define POD_NODE   "'authentication.kubernetes.io/node-name'"
#define LIST_START "node in ["
/* The limit on removed Nodes in the match condition, which keeps it far below CEL's limit of
 * 100,000 characters. */
#define REMOVED_MAX 100

/* clang-format off */
/* Kubernetes evicts the pods of a Node that does not report. So kubelet may still follow and report
 * its Node and pods, and authenticate its own clients. */
#define KEPT_RESOURCES \
    "['nodes', 'leases', 'pods', 'events', 'services', 'runtimeclasses', 'csidrivers', 'csinodes', " \
    "'tokenreviews', 'subjectaccessreviews']"

static const char *webhook(struct arena *a, const char *nodes)
{
    return text_fmt(a,
        "- type: Webhook\n"
        "  name: stead-suspended\n"
        "  webhook:\n"
        "    connectionInfo: {type: KubeConfigFile, kubeConfigFile: " KUBE_WEBHOOK_FILE "}\n"
        "    timeout: 3s\n"
        "    failurePolicy: Deny\n"
        "    subjectAccessReviewVersion: v1\n"
        "    matchConditionSubjectAccessReviewVersion: v1\n"
        "    matchConditions:\n"
        "    - expression: >-\n"
        "        (request.user.startsWith('system:node:') ? [request.user.substring(size('system:node:'))]\n"
        "        : request.?extra[?" POD_NODE "].orValue([])).exists(node, " LIST_START "%s])\n"
        "    - expression: >-\n"
        "        has(request.resourceAttributes) &&\n"
        "        !(request.user.startsWith('system:node:') && request.resourceAttributes.resource in " KEPT_RESOURCES ")\n",
        nodes);
}

static const char *authorizers(struct arena *a, const char *nodes)
{
    return text_fmt(a,
        "apiVersion: apiserver.config.k8s.io/v1beta1\n"
        "kind: AuthorizationConfiguration\n"
        "authorizers:\n"
        "%s"
        "- {type: Node, name: node}\n"
        "- {type: RBAC, name: rbac}\n", *nodes ? webhook(a, nodes) : "");
}

static const char *webhook_kubeconfig(struct fleet *f)
{
    return text_fmt(&f->a,
        "apiVersion: v1\n"
        "kind: Config\n"
        "current-context: stead\n"
        "contexts: [{name: stead, context: {cluster: agent}}]\n"
        "clusters: [{name: agent, cluster: {server: \"%s" KUBE_DENY_ROUTE "\", certificate-authority: " CA_FILE "}}]\n",
        text_url(&f->a, f->self.address, PORT_AGENT));
}
/* clang-format on */

/* Returns the names of the Nodes that the text of an authorizers file denies, as an array. */
static struct json *listed_nodes(struct arena *a, const char *text)
{
    const char *start = strstr(text, LIST_START);
    struct json *names = json_arr(a);

    for (const char *at = start ? start + strlen(LIST_START) : "", *end;
         *at == '\'' && (end = strstr(at + 1, "',")); at = end + 2)
        json_add(names, json_fmt(a, "%.*s", (int)(end - at - 1), at + 1));
    return names;
}

bool kubernetes_denies_more(struct arena *a, const char *old, const char *now)
{
    const struct json *known = listed_nodes(a, old), *listed = listed_nodes(a, now);

    json_each (name, listed)
        if (!text_array_has(known, text_copy(a, name->text)))
            return true;
    return false;
}

/* Lists the suspended Nodes, and the removed ones of the old file until a new machine takes their
 * name. Kubernetes deletes a removed Node's pods only after a while, and until then would give it
 * their Secrets again. */
static const char *denied_nodes(struct fleet *f, const char *old)
{
    const struct json *listed = listed_nodes(&f->a, old);
    const char *nodes = "";
    size_t removed = 0;

    roster_each (m, &f->roster)
        if (machine_is_suspended(m))
            nodes = text_fmt(&f->a, "%s'%s',", nodes, m->name);
    json_each (item, listed) {
        const char *name = text_copy(&f->a, item->text);
        if (!roster_find_name(&f->roster, name) && removed++ < REMOVED_MAX)
            nodes = text_fmt(&f->a, "%s'%s',", nodes, name);
    }
    return nodes;
}

int kubernetes_write_authorizers(struct fleet *f, struct err *e)
{
    const char *old = "";

    if (!kube_has_addon(&f->roster.settings, ADDON_SUSPENSION))
        return 0;
    const int r = fleet_read_file(f, KUBE_AUTHORIZERS_FILE, &old, e);
    if (r < 0 && r != -ENOENT)
        return r;
    const char *text = authorizers(&f->a, denied_nodes(f, old));
    return fleet_write_file(f, KUBE_WEBHOOK_FILE, webhook_kubeconfig(f), 0644, NULL, e)
               ?: fleet_write_file(f, KUBE_AUTHORIZERS_FILE, text, 0644, NULL, e);
}

struct json *kubernetes_denial(struct arena *a)
{
    struct json *review = text_object(a, "apiVersion", "authorization.k8s.io/v1", "kind",
                                      "SubjectAccessReview", NULL);
    struct json *status =
        text_object(a, "reason", "the machine is suspended until it passes attestation", NULL);

    json_set_cstr(status, "denied", json_bool(a, true));
    json_set_cstr(review, "status", status);
    return review;
}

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

int kubernetes_enforce(struct fleet *f, const struct machine *m, struct err *e)
{
    struct https_request rq = {
        .method = "GET",
        .path = text_fmt(&f->a, "/api/v1/nodes?fieldSelector=metadata.name%%3D%s", m->name),
        .timeout_ms = KUBE_QUICK_MS};
    struct json *list = NULL, *response;

    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    int r = kubernetes_send(f, rq, 0, &list, e);
    rq.method = "PATCH";
    rq.type = "application/merge-patch+json";
    rq.path = text_fmt(&f->a, "/api/v1/nodes/%s", m->name);
    json_each (node, json_get(list, "items")) {
        rq.body = patch_for(&f->a, node, machine_is_suspended(m));
        r = r ?: kubernetes_send(f, rq, 0, &response, e);
    }
    return r;
}
