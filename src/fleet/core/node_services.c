#include "fleet/core/node_services.h"

#include "base/rfc3339.h"
#include "fleet/core/address.h"
#include "fleet/core/balancers.h"
#include "fleet/core/kube_rules.h"
#include "fleet/core/names.h"
#include "fleet/core/verdict.h"
#include "kube/service.h"

#define CONDITION "stead/NodeAddresses"
#define WEB_PORTS "80/TCP,443/TCP"

/* SSH and the fleet need these ports, even at a moment when nothing listens there. */
static const unsigned reserved_ports[] = {22,
                                          53,
                                          PORT_ETCD,
                                          PORT_ETCD_PEER,
                                          PORT_AGENT,
                                          PORT_VIP,
                                          PORT_KUBE_API,
                                          8181,
                                          8472,
                                          PORT_VAULT,
                                          PORT_VAULT_PEER,
                                          PORT_KUBELET,
                                          PORT_KUBE_CONTROLLERS,
                                          PORT_KUBE_SCHEDULER,
                                          PORT_WIREGUARD,
                                          PORT_WIREGUARD + 1};

struct planner {
    struct arena *a;
    const struct roster *roster;
    const struct json *used_ports;
    struct json *taken; /* An object whose keys are the ports that have been given to a Service. */
    int64_t now_s;
};

bool node_services_are_on(const struct settings *s)
{
    return settings_is_true(s, NODE_SERVICES_KEY) && !settings_shared(s, POOL_KEY).n;
}

bool node_services_reserve_web(const struct settings *s)
{
    return kube_has_addon(s, ADDON_INGRESS) && kube_has_addon(s, ADDON_CLASS);
}

static const struct json *ingress_of(const struct json *service)
{
    return json_get(json_get(json_get(service, "status"), "loadBalancer"), "ingress");
}

static const struct json *own_condition(const struct json *service)
{
    json_each (condition, json_get(json_get(service, "status"), "conditions"))
        if (slice_eq_str(json_get_str(condition, "type"), CONDITION))
            return condition;
    return NULL;
}

/* Whether this module may write the Service's status. An address from another controller is
 * recognized by lacking our condition, and usually also a list of ports. */
static bool is_ours(const struct json *service)
{
    const struct json *spec = json_get(service, "spec");

    if (!slice_eq_str(json_get_str(spec, "type"), "LoadBalancer") ||
        json_get(spec, "loadBalancerClass"))
        return false;
    json_each (entry, ingress_of(service))
        if (!json_get(entry, "ports") || !own_condition(service))
            return false;
    return true;
}

static const char *port_name(struct arena *a, const struct json *port)
{
    return text_fmt(a, "%" PRId64 "/%s", json_get_i64(port, "port", 0),
                    text_member(a, port, "protocol"));
}

/* Returns the ports that the status has, as an array, or NULL. */
static const struct json *granted_ports(const struct json *service)
{
    const struct json *ingress = ingress_of(service);

    return ingress ? json_get(ingress->first, "ports") : NULL;
}

static bool has_port(struct arena *a, const struct json *ports, const char *name)
{
    json_each (port, ports)
        if (strcmp(port_name(a, port), name) == 0)
            return true;
    return false;
}

static const char *check_port(const struct planner *p, const struct json *service,
                              const struct json *port)
{
    const struct settings *s = &p->roster->settings;
    const int64_t number = json_get_i64(port, "port", 0);
    const char *name = port_name(p->a, port);
    bool is_reserved = number >= KUBE_NODE_PORT_FIRST && number <= KUBE_NODE_PORT_LAST;

    for (size_t i = 0; i < ARRAY_LEN(reserved_ports); i++)
        is_reserved |= number == reserved_ports[i];
    if (names_have(WEB_PORTS, name) && node_services_reserve_web(s))
        return text_fmt(
            p->a,
            "the port %s belongs to the Ingress controller; use an Ingress, or make room for your "
            "own controller with 'stead kubernetes addons --disable ingress'",
            name);
    if (is_reserved)
        return text_fmt(p->a, "the machines need the port %s themselves", name);
    const struct json *holder = json_get(p->taken, name);
    if (holder && !slice_eq(holder->text, json_get_str(json_get(service, "metadata"), "uid")))
        return text_fmt(p->a, "another Service has the port %s", name);
    return NULL;
}

static bool accepts_address(struct arena *a, const struct json *spec, const char *address)
{
    const char *requested = text_member(a, spec, "loadBalancerIP");

    if (*requested && strcmp(address_canonical(a, requested), address) != 0)
        return false;
    return text_array_has(json_get(spec, "ipFamilies"),
                          address_family_name(address_family(address)));
}

/* The load balancers are chosen first, because DNS names point to them already. */
struct roster node_services_machines(struct arena *a, const struct roster *roster)
{
    struct roster chosen = {roster->settings,
                            arena_alloc(a, NODE_SERVICES_ADDRESSES_MAX * sizeof *chosen.machines)};

    assert(chosen.machines);
    for (int balancers = 1; balancers >= 0; balancers--)
        roster_each (m, roster) {
            const bool serves = !m->removing && !machine_is_suspended(m);
            const bool is_due = balancers_include(&roster->settings, m) == balancers;
            if (serves && is_due && chosen.n < NODE_SERVICES_ADDRESSES_MAX)
                chosen.machines[chosen.n++] = *m;
        }
    return chosen;
}

static bool has_address(const struct json *service, const char *address)
{
    json_each (entry, ingress_of(service))
        if (slice_eq_str(json_get_str(entry, "ip"), address))
            return true;
    return false;
}

static bool has_free_ports(const struct planner *p, const struct json *service, const char *address)
{
    json_each (port, json_get(json_get(service, "spec"), "ports")) {
        const char *name = port_name(p->a, port);
        const bool had_port =
            has_address(service, address) && has_port(p->a, granted_ports(service), name);
        const bool is_known = json_get(p->used_ports, address) != NULL;
        if (is_known ? names_have(text_member(p->a, p->used_ports, address), name) : !had_port)
            return false;
    }
    return true;
}

bool node_services_is_local(const struct json *service)
{
    return is_ours(service) &&
           slice_eq_str(json_get_str(json_get(service, "spec"), "externalTrafficPolicy"), "Local");
}

void node_services_add_endpoints(struct arena *a, struct json *service, const struct json *slices)
{
    struct json *nodes = json_obj(a);

    json_each (slice, slices)
        json_each (endpoint, json_get(slice, "endpoints"))
            if (json_get_bool(json_get(endpoint, "conditions"), "ready", true))
                json_set(nodes, json_get_str(endpoint, "nodeName"), json_null(a));
    json_set_cstr(service, NODE_SERVICES_READY_NODES, nodes);
}

static bool can_serve(const struct planner *p, const struct json *service, const struct machine *m)
{
    return accepts_address(p->a, json_get(service, "spec"), m->address) &&
           has_free_ports(p, service, m->address);
}

/* Returns the nodes with a ready pod of the Service, since with externalTrafficPolicy Local,
 * kube-proxy drops traffic on the others. Returns NULL if none of them can serve, so that the
 * Service does not lose its port to another Service for lack of pods. */
static const struct json *preferred_nodes(const struct planner *p, const struct json *service)
{
    const struct json *nodes = json_get(service, NODE_SERVICES_READY_NODES);

    roster_each (m, p->roster)
        if (json_get(nodes, m->name) && can_serve(p, service, m))
            return nodes;
    return NULL;
}

static struct json *make_ingress(const struct planner *p, const struct json *service)
{
    const struct json *spec = json_get(service, "spec"), *nodes = preferred_nodes(p, service);
    struct json *ingress = json_arr(p->a), *ports = json_arr(p->a);

    json_each (port, json_get(spec, "ports")) {
        struct json *entry = json_obj(p->a);
        json_set_cstr(entry, "port", json_i64(p->a, json_get_i64(port, "port", 0)));
        json_set_cstr(entry, "protocol", json_str(p->a, json_get_str(port, "protocol")));
        json_add(ports, entry);
    }
    roster_each (m, p->roster) {
        if (!can_serve(p, service, m) || (nodes && !json_get(nodes, m->name)))
            continue;
        struct json *entry = text_object(p->a, "ip", m->address, "ipMode", "VIP", NULL);
        json_set_cstr(entry, "ports", json_clone(p->a, ports));
        json_add(ingress, entry);
    }
    return ingress;
}

static void take_ports(const struct planner *p, const struct json *service,
                       const struct json *ports)
{
    const struct slice uid = json_get_str(json_get(service, "metadata"), "uid");

    json_each (port, ports)
        if (!json_get(p->taken, port_name(p->a, port)))
            json_set_cstr(p->taken, port_name(p->a, port), json_str(p->a, uid));
}

static const char *why_no_machine(const struct planner *p, const struct json *service)
{
    const struct json *spec = json_get(service, "spec");

    roster_each (m, p->roster)
        if (accepts_address(p->a, spec, m->address))
            return "other programs listen at these ports on the machines";
    return json_get(spec, "loadBalancerIP") ? "loadBalancerIP is no machine's address; leave it out"
                                            : "no machine has an address of these ipFamilies";
}

/* Chooses the Service's addresses. Returns NULL, or the reason why it gets none. */
static const char *decide(const struct planner *p, const struct json *service, struct json **ret)
{
    const struct json *spec = json_get(service, "spec");

    *ret = NULL;
    if (kube_service_has_ignored_ranges(service))
        return KUBE_IGNORED_RANGES_TEXT;
    json_each (port, json_get(spec, "ports")) {
        const char *refusal = check_port(p, service, port);
        if (refusal)
            return refusal;
    }
    struct json *ingress = make_ingress(p, service);
    if (!ingress->n)
        return why_no_machine(p, service);
    take_ports(p, service, json_get(spec, "ports"));
    *ret = ingress;
    return NULL;
}

/* A merge patch replaces whole arrays, so the conditions of others are repeated. */
static struct json *make_patch(const struct planner *p, const struct json *service,
                               struct json *ingress, const char *message)
{
    struct arena *a = p->a;
    struct json *patch = json_obj(a), *status = roster_part(a, patch, "status"),
                *conditions = json_arr(a);
    char now[RFC3339_CHARS];

    rfc3339_write_seconds(p->now_s, now);
    json_each (condition, json_get(json_get(service, "status"), "conditions"))
        if (condition != own_condition(service))
            json_add(conditions, json_clone(a, condition));
    if (message)
        json_add(conditions,
                 text_object(a, "type", CONDITION, "status", ingress ? "True" : "False", "reason",
                             ingress ? "Served" : "Refused", "message", message,
                             "lastTransitionTime", text_fmt(a, "%s", now), NULL));
    json_set_cstr(status, "conditions", conditions);
    json_set_cstr(roster_part(a, status, "loadBalancer"), "ingress", ingress ?: json_null(a));
    const char *version = text_member(a, json_get(service, "metadata"), "resourceVersion");
    json_set_cstr(patch, "metadata", text_object(a, "resourceVersion", version, NULL));
    return patch;
}

/* Returns a change without a patch if the status is right. */
static struct service_change plan_service(const struct planner *p, const struct json *service)
{
    struct service_change change = {service};
    struct json *ingress = NULL;

    if (!node_services_are_on(&p->roster->settings)) {
        change.patch = own_condition(service) ? make_patch(p, service, NULL, NULL) : NULL;
        return change;
    }
    change.refusal = decide(p, service, &ingress);
    const char *message =
        change.refusal ?: "each machine that has these ports free serves it at its own address";
    const struct json *old = ingress_of(service);
    const bool has_same_addresses = ingress ? old && json_equal(old, ingress) : !old || !old->n;
    if (!has_same_addresses ||
        !slice_eq_str(json_get_str(own_condition(service), "message"), message))
        change.patch = make_patch(p, service, ingress, message);
    return change;
}

const struct json *node_services_find_web(struct arena *a, const struct json *services)
{
    json_each (service, services)
        json_each (port, is_ours(service) ? granted_ports(service) : NULL)
            if (names_have(WEB_PORTS, port_name(a, port)))
                return service;
    return NULL;
}

/* If two Services want the same port, the one that already has it keeps it. Otherwise the older one
 * wins. */
struct service_change *node_services_plan(struct arena *a, const struct roster *machines,
                                          const struct json *services,
                                          const struct json *used_ports, int64_t now_s)
{
    const struct planner p = {a, machines, used_ports, json_obj(a), now_s};
    struct json *by_age = json_obj(a);
    struct service_change *first = NULL, **end = &first;

    json_each (service, services) {
        const struct json *metadata = json_get(service, "metadata");
        const char *key = text_fmt(a, "%s %s", text_member(a, metadata, "creationTimestamp"),
                                   text_member(a, metadata, "uid"));
        if (is_ours(service))
            json_set_cstr(by_age, key, json_clone(a, service));
    }
    json_sort(by_age);
    json_each (service, by_age)
        take_ports(&p, service, granted_ports(service));
    json_each (service, by_age) {
        const struct service_change change = plan_service(&p, service);
        if (!change.patch)
            continue;
        *end = arena_alloc(a, sizeof change);
        assert(*end);
        **end = change;
        end = &(*end)->next;
    }
    return first;
}
