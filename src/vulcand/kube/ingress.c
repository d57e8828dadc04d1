/* ingress: which Ingresses are ours, their hosts and certificates, and their status. */
#include "vulcand/kube/ingress.h"

static const char *annotation(const struct task *t, const char *name)
{
    return tree_string(json_get(tree_at(t->object, "metadata.annotations"), name));
}

void ingress_class_rule(struct task *t)
{
    if (tree_is(t->object, "spec.controller", TRANSLATOR_CONTROLLER) &&
        text_equals(annotation(t, "ingressclass.kubernetes.io/is-default-class"), "true"))
        task_add(t, DEFAULT_CLASS, "", NULL);
}

static bool is_ours(struct task *t)
{
    const char *class = tree_text_or(t->object, "spec.ingressClassName",
                                     annotation(t, "kubernetes.io/ingress.class"));

    if (!*class)
        return task_count(t, DEFAULT_CLASS, "") > 0;
    return tree_is(task_object(t, INGRESS_CLASS, "", class), "spec.controller",
                   TRANSLATOR_CONTROLLER);
}

/* The oldest claim that can be served wins, and a Secret goes before ACME. */
void tls_claims_rule(struct task *t)
{
    const struct json *claim = task_get(t, TLS_CLAIMS, t->key);
    const char *secret = tree_text(claim, "secret"), *problem = NULL;
    const char *local = FORMAT(t->a, ":%u", t->conf->https_port), *acme = NULL;

    if (!tree_at(claim, "unusable")) {
        problem = host_put(t, t->key, local, secret, json_obj(t->a));
        acme = host_acme_problem(t, t->key, local, secret);
    }
    task_add(t, TLS_SECRET, t->key,
             OBJECT(t->a, M("secret", secret), M("problem", problem), M("acme", acme)));
}

static void claim_host(struct task *t, const char *host, const char *secret, bool is_usable)
{
    is_usable &= *secret || *host;
    task_add(t, TLS_CLAIMS, host,
             OBJECT(t->a, M("rank", is_usable ? !*secret : 2), M("age", t->age),
                    M("secret", secret), FLAG("unusable", !is_usable)));
    const struct json *used = task_get(t, TLS_SECRET, host);

    if (tree_at(used, "problem"))
        status_warn(t, "InvalidCertificate",
                    FORMAT(t->a, "%s: %s", host, tree_text(used, "problem")));
    else if (tree_at(used, "acme"))
        status_warn(t, "CertificateFailed", tree_text(used, "acme"));
    else if (is_usable && *secret && !tree_is(used, "secret", secret))
        status_warn(t, "Conflict",
                    FORMAT(t->a, "the host '%s' has the certificate of an older Ingress", host));
}

/* An entry without hosts is for those of the rules. */
static void claim_tls(struct task *t, const struct json *tls)
{
    const char *name = tree_text(tls, "secretName");
    const char *secret = *name ? FORMAT(t->a, "%s/%s", t->namespace, name) : "";
    const char *problem = *name ? object_problem(t, SECRET, task_get(t, SECRET, secret)) : NULL;
    const bool is_usable = *name ? !problem : t->conf->has_acme;

    if (problem)
        status_warn(t, "InvalidCertificate", FORMAT(t->a, "the Secret %s %s", secret, problem));
    else if (!is_usable)
        status_warn(t, "NoCertificate",
                    "without a secretName or vulcand's -acmeDirectory, TLS needs a certificate "
                    "from elsewhere");
    tree_each (host, tls, "hosts")
        claim_host(t, tree_string(host), secret, is_usable);
    if (tree_count(tls, "hosts"))
        return;
    tree_each (rule, t->object, "spec.rules")
        claim_host(t, tree_text(rule, "host"), secret, is_usable);
    if (!tree_count(t->object, "spec.rules"))
        claim_host(t, "", secret, is_usable);
}

/* In ingress-nginx these hold for a whole host. Here they end at the namespace, so that no tenant
 * changes the routes of another. */
static void impose_modes(struct task *t, const struct json *notes, const struct json *rule)
{
    const char *name = FORMAT(t->a, "%s/%s", t->namespace, tree_text(rule, "host"));
    bool is_regexp = json_get_bool(notes, "use-regex", false);

    tree_each (path, rule, "http.paths")
        is_regexp |= tree_at(notes, "rewrite-target") &&
                     !tree_is(notes, "rewrite-target", tree_text_or(path, "path", "/"));
    if (is_regexp)
        task_add(t, HOST_MODES, name, json_cstr(t->a, "regexp"));
    if (tree_at(notes, "closes-host"))
        task_add(t, HOST_MODES, name, json_cstr(t->a, "closed"));
}

static void write_addresses(struct task *t)
{
    const struct json *addresses = task_addresses(t);
    struct json *status = json_obj(t->a);
    struct ip ip;

    json_each (it, addresses)
        tree_append(t->a, status, "loadBalancer.ingress",
                    OBJECT(t->a, M(ip_parse(it->text, &ip) == 0 ? "ip" : "hostname", it)));
    status_write(t, status);
}

/* As in ingress-nginx, a default backend is for the hosts of its Ingress, if that has rules. */
void ingress_rule(struct task *t)
{
    if (!is_ours(t))
        return;
    const struct json *notes = annotations_read(t),
                      *backend = tree_at(t->object, "spec.defaultBackend");
    const struct json *fallback = OBJECT(t->a, M("pathType", "Default"), M("backend", backend));
    size_t position = 0;

    (void)listener_put(t, FORMAT(t->a, ":%u", t->conf->http_port), "http");
    (void)listener_put(t, FORMAT(t->a, ":%u", t->conf->https_port), "https");
    tree_each (tls, t->object, "spec.tls")
        if (!task_is_spent(t))
            claim_tls(t, tls);
    tree_each (rule, t->object, "spec.rules") {
        const char *host = tree_text(rule, "host");

        impose_modes(t, notes, rule);
        tree_each (path, rule, "http.paths")
            location_serve(t, notes, host, path, position++);
        if (backend)
            location_serve(t, notes, host, fallback, 0);
        else if (!json_get_bool(notes, "canary", false))
            location_close_rest(t, rule);
        location_serve_redirects(t, notes, host);
    }
    if (backend && !tree_count(t->object, "spec.rules"))
        location_serve(t, notes, "", fallback, 0);
    if (task_is_spent(t))
        status_warn(t, "NotServed",
                    "the Ingress is too large for its last paths to be served, so split it");
    write_addresses(t);
}
