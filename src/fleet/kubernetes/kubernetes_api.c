/* The fleet's requests to Kubernetes' API servers. */
#include "fleet/kubernetes/kubernetes.h"

#include "fleet/client/https.h"
#include "fleet/core/identity.h"
#include "kube/api.h"

#define TIMEOUT_MS 10000
/* A report waits for these responses. */
#define HEALTH_TIMEOUT_MS 1500
/* Kubernetes' programs are large, and start slowly on a small machine. */
#define START_WAIT_S 180

#define PORT_KUBELET_HEALTH     10248
#define PORT_KUBE_PROXY_METRICS 10249

#define NODES     "/api/v1/nodes"
#define RBAC      "/apis/rbac.authorization.k8s.io/v1/"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1/"

/* clang-format off */
#define BINDING(user, role) \
    "{\"metadata\": {\"name\": \"" user "\"}, \"subjects\": [{\"kind\": \"User\", \"name\": \"" user "\"}]," \
    " \"roleRef\": {\"kind\": \"ClusterRole\", \"name\": \"" role "\"}}"

/* Kubernetes has roles for all the other identities. */
static const struct {
    const char *collection, *json;
} objects[] = {
    {RBAC "clusterrolebindings", BINDING(KUBE_API_COMMON_NAME, "system:kubelet-api-admin")},
    {RBAC "clusterroles",
     "{\"metadata\": {\"name\": \"" KUBE_DNS_COMMON_NAME "\"}, \"rules\": ["
     " {\"apiGroups\": [\"\"], \"resources\": [\"services\"], \"verbs\": [\"list\", \"watch\"]},"
     " {\"apiGroups\": [\"discovery.k8s.io\"], \"resources\": [\"endpointslices\"], \"verbs\": [\"list\", \"watch\"]}]}"},
    {RBAC "clusterrolebindings", BINDING(KUBE_DNS_COMMON_NAME, KUBE_DNS_COMMON_NAME)},
    {ADMISSION "validatingadmissionpolicies",
     "{\"metadata\": {\"name\": \"stead-nodes\"}, \"spec\": {"
     " \"matchConstraints\": {\"resourceRules\": [{\"apiGroups\": [\"\"], \"apiVersions\": [\"*\"],"
     "  \"operations\": [\"CREATE\"], \"resources\": [\"nodes\"]}]},"
     " \"validations\": [{\"expression\": \"!('system:nodes' in request.userInfo.groups)\","
     "  \"reason\": \"Forbidden\", \"message\": \"a Node is made by 'stead join'\"}]}}"},
    {ADMISSION "validatingadmissionpolicybindings",
     "{\"metadata\": {\"name\": \"stead-nodes\"},"
     " \"spec\": {\"policyName\": \"stead-nodes\", \"validationActions\": [\"Deny\"]}}"},
};
/* clang-format on */

/* Without a host, the request goes to any API server. The status `also_good` says that things are
 * already as the request would make them. */
static int call(struct fleet *f, struct https_request rq, int also_good, struct json **ret,
                struct err *e)
{
    const char *file =
        identity_file(&f->a, identity_find(f->self.role == ROLE_SERVER ? "kube-admin" : "kubelet"));

    rq.port = rq.host ? PORT_KUBE_API : PORT_KUBE_PROXY;
    rq.host = rq.host ?: LOOPBACK;
    rq.tls = (struct tls_files){
        .cert = file, .key = file, .trusted_ca = KUBE_CA_FILE, .allowed_cn = KUBE_API_COMMON_NAME};
    rq.timeout_ms = rq.timeout_ms ?: TIMEOUT_MS;
    const int status = https_send(f, &rq, ret, e);
    if (status < 0)
        return err_wrap(e, status, "Kubernetes' API server (stead-kube-apiserver on the servers)");
    if (status < 300 || status == also_good)
        return 0;
    /* An API server that is starting also responds with 403 and 404. */
    const int code = status == 400 || status == 422 ? ERR_CONFIG : ERR_UNAVAILABLE;
    return err_wrap(e, kube_status_error(e, code, status, *ret), "Kubernetes' %s", rq.path);
}

int kubernetes_request(struct fleet *f, const char *method, const char *path,
                       const struct json *body, int also_good, struct json **ret, struct err *e)
{
    return call(f, (struct https_request){.method = method, .path = path, .body = body}, also_good,
                ret, e);
}

static int create(struct fleet *f, const char *collection, const char *json, struct err *e)
{
    struct json *body = NULL, *response;
    const int r = json_parse_object(&f->a, slice_str(json), &body, e);

    return r
               ?: call(f,
                       (struct https_request){.method = "POST", .path = collection, .body = body},
                       409, &response, e);
}

int kubernetes_add_node(struct fleet *f, const struct machine *m, struct err *e)
{
    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    return create(f, NODES, text_fmt(&f->a, "{\"metadata\": {\"name\": \"%s\"}}", m->name), e);
}

int kubernetes_remove_node(struct fleet *f, const struct machine *m, struct err *e)
{
    const struct https_request rq = {.method = "DELETE",
                                     .path = text_fmt(&f->a, NODES "/%s", m->name)};
    struct json *response;

    return settings_have_kubernetes(&f->roster.settings) ? call(f, rq, 404, &response, e) : 0;
}

int kubernetes_remove_old_nodes(struct fleet *f, const void *ctx, struct err *e)
{
    const struct roster *old = ctx;
    int r = 0;

    roster_each (m, old)
        if (r == 0 && !roster_find_name(&f->roster, m->name))
            r = kubernetes_remove_node(f, m, e);
    return r;
}

static int not_ready(const char *unit, struct err *e)
{
    return err_say(e, ERR_UNAVAILABLE, "%s is not ready; 'journalctl -u %s' has its log", unit,
                   unit);
}

int kubernetes_check_api(struct fleet *f, const struct machine *server, struct err *e)
{
    const struct https_request rq = {.host = server->address,
                                     .method = "GET",
                                     .path = "/readyz",
                                     .timeout_ms = HEALTH_TIMEOUT_MS};
    struct json *response;

    if (settings_have_kubernetes(&f->roster.settings) && call(f, rq, 0, &response, e) < 0)
        return not_ready("stead-kube-apiserver", e);
    return 0;
}

static int check_healthz(struct fleet *f, const char *unit, unsigned port, struct err *e)
{
    const struct https_request rq = {.host = LOOPBACK,
                                     .port = port,
                                     .cleartext = true,
                                     .method = "GET",
                                     .path = "/healthz",
                                     .timeout_ms = HEALTH_TIMEOUT_MS};
    struct json *response;

    return https_send(f, &rq, &response, e) == 200 ? 0 : not_ready(unit, e);
}

int kubernetes_check_health(struct fleet *f, struct err *e)
{
    if (!settings_have_kubernetes(&f->roster.settings))
        return 0;
    int r = f->self.role == ROLE_SERVER ? kubernetes_check_api(f, &f->self, e) : 0;
    r = r ?: check_healthz(f, "stead-kubelet", PORT_KUBELET_HEALTH, e);
    return r ?: check_healthz(f, "stead-kube-proxy", PORT_KUBE_PROXY_METRICS, e);
}

int kubernetes_list_own_pods(struct fleet *f, struct json **ret, struct err *e)
{
    const char *path = text_fmt(
        &f->a, "/api/v1/pods?resourceVersion=0&fieldSelector=spec.nodeName%%3D%s", f->self.name);
    const struct https_request rq = {
        .method = "GET", .path = path, .timeout_ms = HEALTH_TIMEOUT_MS};

    return call(f, rq, 0, ret, e);
}

static int create_objects(struct fleet *f, void *ctx, struct err *e)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < ARRAY_LEN(objects); i++)
        r = create(f, objects[i].collection, objects[i].json, e);
    return r ?: kubernetes_add_node(f, &f->self, e);
}

static int check_ready(struct fleet *f, void *ctx, struct err *e)
{
    const struct https_request rq = {.method = "GET",
                                     .path = text_fmt(&f->a, NODES "/%s", f->self.name)};
    const char *why = "kubelet has not reported";
    struct json *node = NULL;
    const int r = call(f, rq, 0, &node, e);

    if (r < 0)
        return r;
    json_each (condition, json_get(json_get(node, "status"), "conditions")) {
        if (!slice_eq_str(json_get_str(condition, "type"), "Ready"))
            continue;
        if (slice_eq_str(json_get_str(condition, "status"), "True"))
            return kubernetes_check_health(f, e);
        why = text_printable(&f->a, text_member(&f->a, condition, "message"));
    }
    return err_say(e, ERR_UNAVAILABLE,
                   "the Node is not ready: %s; 'journalctl -u stead-kubelet' has its log", why);
}

int kubernetes_set_up(struct fleet *f, const void *ctx, struct err *e)
{
    return fleet_retry(f, START_WAIT_S, create_objects, NULL, e);
}

int kubernetes_await_node(struct fleet *f, const void *ctx, struct err *e)
{
    return fleet_retry(f, START_WAIT_S, check_ready, NULL, e);
}
