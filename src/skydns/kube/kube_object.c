#include "skydns/kube/kube_object.h"

#include <ctype.h>

#define SERVICE_LABEL "kubernetes.io/service-name"

static bool is_made_of(struct slice text, const char *others, size_t max)
{
    for (size_t i = 0; i < text.n; i++)
        if (!islower(text.p[i]) && !isdigit(text.p[i]) && !(text.p[i] && strchr(others, text.p[i])))
            return false;
    return text.n > 0 && text.n <= max;
}

bool kube_is_label(struct slice text)
{
    return is_made_of(text, "-", DNS_LABEL_MAX);
}

static void copy_text(char *to, struct slice text)
{
    if (text.n)
        memcpy(to, text.p, text.n);
    to[text.n] = 0;
}

/* An absent member gives "". */
static int read_label(const struct json *parent, const char *key, char out[static KUBE_LABEL_TEXT],
                      struct err *e)
{
    const struct slice text = json_get_str(parent, key);

    if (text.n && !kube_is_label(text))
        return err_say(e, ERR_MALFORMED, "%s: expected a DNS label", key);
    copy_text(out, text);
    return 0;
}

/* A slice's port without a number stands for all ports, and has no record. */
static int read_ports(const struct json *ports, struct kube_object *o, struct err *e)
{
    if (ports && ports->n)
        o->ports = xcalloc(ports->n, sizeof *o->ports);
    json_each (it, ports) {
        struct kube_port *port = &o->ports[o->nports];
        const int64_t number = json_get_i64(it, "port", 0);
        struct slice protocol = json_get_str(it, "protocol");

        protocol = protocol.n ? protocol : SLICE_LIT("TCP");
        if (number < 0 || number > UINT16_MAX || protocol.n >= sizeof port->protocol)
            return err_say(e, ERR_MALFORMED, "ports: expected a port and its protocol");
        if (read_label(it, "name", port->name, e) < 0)
            return ERR_MALFORMED;
        if (number == 0)
            continue;
        for (size_t i = 0; i < protocol.n; i++)
            port->protocol[i] = (char)tolower(protocol.p[i]);
        port->number = (uint16_t)number;
        o->nports++;
    }
    return 0;
}

static int add_address(struct kube_object *o, const struct json *text, struct err *e)
{
    if (text->kind != JSON_STR || ip_parse(text->text, &o->addresses[o->naddresses].ip) < 0)
        return err_say(e, ERR_MALFORMED, "expected an IP address");
    o->naddresses++;
    return 0;
}

static int read_service(const struct json *json, struct kube_object *o, struct err *e)
{
    const struct json *spec = json_get(json, "spec"), *ips = json_get(spec, "clusterIPs");

    if (read_label(json_get(json, "metadata"), "name", o->service, e) < 0)
        return ERR_MALFORMED;
    if (slice_eq_str(json_get_str(spec, "type"), "ExternalName")) {
        if (dns_name_parse(json_get_str(spec, "externalName"), &o->external) < 0)
            return err_say(e, ERR_MALFORMED, "externalName: expected a domain name");
        dns_name_lower(dns_name_slice(&o->external), &o->external);
        return 0;
    }
    o->headless = slice_eq_str(json_get_str(spec, "clusterIP"), "None");
    if (o->headless)
        return 0;
    if (!ips || ips->n == 0)
        return err_say(e, ERR_MALFORMED, "clusterIPs: expected an IP address");
    o->addresses = xcalloc(ips->n, sizeof *o->addresses);
    json_each (it, ips)
        if (add_address(o, it, e) < 0)
            return err_wrap(e, ERR_MALFORMED, "clusterIPs");
    return read_ports(json_get(spec, "ports"), o, e);
}

/* An endpoint without a hostname is called by its address with dashes, as in CoreDNS. A host
 * name cannot end in a dash, so a final "::" is written as "::0". */
static void name_by_address(struct kube_address *a)
{
    ip_text(&a->ip, a->hostname);
    for (char *p = a->hostname; (p = strpbrk(p, ".:"));)
        *p = '-';
    char *end = strchr(a->hostname, 0);
    if (end[-1] == '-')
        copy_text(end, SLICE_LIT("0"));
}

static int read_endpoint(const struct json *endpoint, struct kube_object *o, struct err *e)
{
    if (!json_get_bool(json_get(endpoint, "conditions"), "ready", true))
        return 0;
    json_each (it, json_get(endpoint, "addresses")) {
        struct kube_address *a = &o->addresses[o->naddresses];
        if (add_address(o, it, e) < 0 || read_label(endpoint, "hostname", a->hostname, e) < 0)
            return err_wrap(e, ERR_MALFORMED, "endpoints");
        if (!a->hostname[0])
            name_by_address(a);
    }
    return 0;
}

static int read_slice(const struct json *json, struct kube_object *o, struct err *e)
{
    const struct json *endpoints = json_get(json, "endpoints");
    size_t n = 0;

    if (read_label(json_get(json_get(json, "metadata"), "labels"), SERVICE_LABEL, o->service, e) <
        0)
        return ERR_MALFORMED;
    if (!o->service[0] || slice_eq_str(json_get_str(json, "addressType"), "FQDN"))
        return 0;
    json_each (it, endpoints) {
        const struct json *addresses = json_get(it, "addresses");
        n += addresses ? addresses->n : 0;
    }
    if (n == 0)
        return 0;
    o->addresses = xcalloc(n, sizeof *o->addresses);
    json_each (it, endpoints)
        if (read_endpoint(it, o, e) < 0)
            return ERR_MALFORMED;
    return read_ports(json_get(json, "ports"), o, e);
}

int kube_object_parse(enum kube_kind kind, const struct json *json, struct kube_object **ret,
                      struct err *e)
{
    const struct json *metadata = json_get(json, "metadata");
    const struct slice namespace = json_get_str(metadata, "namespace");
    const struct slice name = json_get_str(metadata, "name");
    struct kube_object *o = *ret = xcalloc(1, sizeof *o);

    if (!kube_is_label(namespace) || !is_made_of(name, "-.", KUBE_NAME_TEXT - 1))
        return err_say(e, ERR_MALFORMED, "metadata: expected a namespace and a name");
    copy_text(o->namespace, namespace);
    copy_text(o->name, name);
    if ((kind == KUBE_SERVICES ? read_service : read_slice)(json, o, e) == 0)
        return 0;
    o->nports = o->naddresses = 0;
    o->service[0] = 0;
    return err_wrap(e, ERR_MALFORMED, "%s/%s", o->namespace, o->name);
}

void kube_object_free(struct kube_object *o)
{
    if (!o)
        return;
    free(o->ports);
    free(o->addresses);
    free(o);
}
