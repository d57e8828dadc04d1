/* The probes that another machine makes of this one, at its request. */
#include "fleet/status/probe.h"

#include "base/clock.h"
#include "fleet/client/api.h"
#include "fleet/cluster/canary.h"
#include "fleet/core/balancers.h"
#include "fleet/network/connect.h"
#include "fleet/status/probe_pod.h"

/* A probe asks at most this many peers, and one response is enough. The limit keeps the fleet's
 * cost linear. */
#define PEERS_MAX 3
/* The timeout for a peer, which may have to start its pod, and then wait for one connection that is
 * dropped. */
#define PEER_MS (PROBE_ATTEMPT_MS + 1000)
/* The short timeout for a port that has never been open. A firewall may drop it on every machine,
 * and each attempt then blocks a thread this long. */
#define NEW_PORT_MS 200

/* Connects to the ports in `wanted` whose value equals is_demanded, and records in `open` whether
 * each accepts. */
static void try_ports(struct fleet *f, const char *address, const struct json *wanted,
                      bool is_demanded, struct json *open)
{
    unsigned ports[CONNECT_PORTS_MAX] = {0};
    int errors[CONNECT_PORTS_MAX];
    size_t n = 0;

    json_each (port, wanted) {
        const char *text = text_copy(&f->a, port->key);
        const unsigned long number = strtoul(text, NULL, 10);
        if (n < CONNECT_PORTS_MAX && number > 0 && number <= UINT16_MAX &&
            json_get_bool(wanted, text, false) == is_demanded)
            ports[n++] = (unsigned)number;
    }
    connect_try_ports(address, ports, n, is_demanded ? PROBE_ATTEMPT_MS : NEW_PORT_MS, errors);
    for (size_t i = 0; i < n; i++)
        json_set_cstr(open, text_fmt(&f->a, "%u", ports[i]), json_bool(&f->a, errors[i] == 0));
}

/* Connects to the caller's pod twice: from this machine's pod, and from the host's namespace as a
 * load balancer does. The first attempt also makes sure that the address is a pod's. */
static enum probe_state try_pod(struct fleet *f, const char *address, uint64_t deadline_ns,
                                struct err *e)
{
    int error = 0;

    if (!probe_pod_applies(f))
        return PROBE_NONE;
    enum probe_state state = probe_connect_to_pod(f, address, deadline_ns, e);
    if (state != PROBE_OK)
        return state;
    state = probe_through_balancer(f, address, deadline_ns, e);
    /* A local load balancer that does not respond is no failure of the caller, so a plain
     * connection is tried. This machine's own report shows the balancer's fault. */
    if (state == PROBE_OK || state == PROBE_FAILED)
        return state;
    connect_try_ports(address, &(unsigned){PROBE_POD_PORT}, 1, PROBE_ATTEMPT_MS, &error);
    if (error)
        err_set(e, -error, "connect from outside a pod");
    return error ? PROBE_FAILED : PROBE_OK;
}

static enum probe_state try_subnet(struct fleet *f, const char *text, uint64_t deadline_ns,
                                   struct err *e)
{
    struct cidr network, own, subnet;

    if (!probe_read_subnet(f, &network, &own) || cidr_parse(slice_str(text), &subnet) < 0 ||
        !cidr_covers(&network, &subnet) || subnet.bits < own.bits) {
        err_say(e, ERR_MALFORMED, "it does not know that subnet of the pods' network");
        return PROBE_UNKNOWN;
    }
    return probe_servers_in(f, &subnet, deadline_ns, e);
}

int probe_serve_reach(struct fleet *f, const struct machine *caller, const struct json *body,
                      struct json **ret, struct err *e)
{
    const char *pod = text_member(&f->a, body, "pod"), *subnet = text_member(&f->a, body, "subnet");
    const uint64_t deadline_ns = clock_mono_ns(&clock_system) + PEER_MS * NS_PER_MS;
    enum probe_state state = PROBE_NONE;
    struct err why = {0};

    if (f->stage != STAGE_MEMBER)
        return err_say(e, ERR_UNIMPLEMENTED, "this machine is joining or leaving the fleet");
    if (*pod)
        state = try_pod(f, pod, deadline_ns, &why);
    else if (*subnet)
        state = try_subnet(f, subnet, deadline_ns, &why);
    *ret = text_object(&f->a, "pod", probe_state_names[state], "why",
                       text_fmt(&f->a, "%s", why.msg), NULL);
    struct json *open = json_obj(&f->a);
    try_ports(f, caller->address, json_get(body, "ports"), true, open);
    try_ports(f, caller->address, json_get(body, "ports"), false, open);
    json_set_cstr(*ret, "ports", open);
    return 0;
}

static bool is_peer(const struct fleet *f, enum probe_peers which, const struct machine *m)
{
    if (m->removing || strcmp(m->name, f->self.name) == 0)
        return false;
    if (which == PEERS_BALANCERS)
        return balancers_include(&f->roster.settings, m);
    return which == PEERS_ANY || m->role == ROLE_SERVER;
}

/* The first peer depends on the machine's key, so that the machines spread over their peers, and
 * each keeps to the same one. */
const struct machine *probe_peer(struct fleet *f, enum probe_peers which, size_t i)
{
    const size_t first = strtoul(text_fmt(&f->a, "%.4s", f->self.key), NULL, 16);
    size_t n = 0, k = 0;

    roster_each (m, &f->roster)
        n += is_peer(f, which, m);
    if (n == 0 && which != PEERS_ANY)
        return probe_peer(f, PEERS_ANY, i);
    roster_each (m, &f->roster)
        if (i < MIN(n, (size_t)PEERS_MAX) && is_peer(f, which, m) && k++ == (first + i) % n)
            return m;
    return NULL;
}

int probe_ask_peer(struct fleet *f, const struct machine *m, const struct json *body,
                   uint64_t deadline_ns, struct json **ret, struct err *e)
{
    const unsigned timeout_ms = MIN(probe_left_ms(deadline_ns), PEER_MS);
    const int r = api_call(f, m, REACH_ROUTE, body, timeout_ms, ret, e);

    return r < 0 ? err_say(e, r, "from %s: %s", m->name, e->msg) : 0;
}

/* Asks a peer to connect to this machine's pod. A peer without rkt has no pod to connect from, and
 * one of release 0.4 lacks the route. */
static enum probe_state ask_for_pod(struct fleet *f, const struct machine *m,
                                    const struct json *body, uint64_t deadline_ns, struct err *e)
{
    struct json *response = NULL;
    const int r = probe_ask_peer(f, m, body, deadline_ns, &response, e);

    if (r < 0)
        return r == ERR_UNIMPLEMENTED ? PROBE_NONE : PROBE_UNKNOWN;
    err_say(e, ERR_UNAVAILABLE, "from %s: %s", m->name,
            text_printable(&f->a, text_member(&f->a, response, "why")));
    for (enum probe_state state = PROBE_NONE; json_get(response, "pod") && state < PROBE_UNKNOWN;
         state++)
        if (slice_eq_str(json_get_str(response, "pod"), probe_state_names[state]))
            return state;
    return PROBE_UNKNOWN;
}

static enum probe_state ask_in_order(struct fleet *f, enum probe_peers which,
                                     const struct json *body, uint64_t deadline_ns, struct err *e)
{
    enum probe_state worst = PROBE_NONE;

    for (size_t i = 0; probe_peer(f, which, i); i++) {
        struct err why = {0};
        const enum probe_state state =
            ask_for_pod(f, probe_peer(f, which, i), body, deadline_ns, &why);
        if (state == PROBE_OK)
            return state;
        if (state != PROBE_NONE && worst != PROBE_FAILED) {
            worst = state;
            err_say(e, ERR_UNAVAILABLE, "%s", why.msg);
        }
    }
    return worst;
}

static enum probe_state have_pod_tried(struct fleet *f, enum probe_peers which,
                                       uint64_t deadline_ns, struct err *e)
{
    struct ip own = {0};
    char text[IP_TEXT];

    if (!probe_pod_applies(f) || !probe_peer(f, PEERS_ANY, 0))
        return PROBE_NONE;
    cleanup_close int fd = probe_pod_socket(f, AF_INET, SOCK_DGRAM, &own, e);
    if (fd < 0)
        return PROBE_UNKNOWN;
    const struct json *body = text_object(&f->a, "pod", ip_text(&own, text), NULL);
    const enum probe_state state = ask_in_order(f, which, body, deadline_ns, e);
    /* If no load balancer can do the probe, because it lacks rkt or has an earlier release, any
     * other machine is asked. */
    if (state == PROBE_NONE && which != PEERS_ANY)
        return ask_in_order(f, PEERS_ANY, body, deadline_ns, e);
    return state;
}

enum probe_state probe_inbound(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    return have_pod_tried(f, PEERS_ANY, deadline_ns, e);
}

enum probe_state probe_inbound_by_balancer(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    return have_pod_tried(f, PEERS_BALANCERS, deadline_ns, e);
}

/* Around a restart, a load balancer is asked to try this machine's subnet. The balancer's own probe
 * takes a sample of all pods, which may miss this machine's. */
enum probe_state probe_backends_in_turn(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    struct cidr network, own;
    char text[CIDR_TEXT];

    if (balancers_include(&f->roster.settings, &f->self))
        return probe_backends(f, deadline_ns, e);
    if (!canary_applies(&f->roster.settings) || !probe_read_subnet(f, &network, &own))
        return PROBE_NONE;
    const struct json *body = text_object(&f->a, "subnet", cidr_text(&own, text), NULL);
    return ask_in_order(f, PEERS_BALANCERS, body, deadline_ns, e);
}
