/* The probes from inside a pod. */
#include "fleet/status/probe.h"

#include <poll.h>

#include "fleet/client/api.h"
#include "fleet/cluster/canary.h"
#include "fleet/machine/service.h"
#include "fleet/status/probe_pod.h"
#include "net/subnet_env.h"
#include "wire/dns/message.h"

/* This file has the address of the last pod that was reached, so that usually no other agent has to
 * be asked. */
#define PEER_FILE RUN_DIR "/probe-peer"
/* A probe tries at most this many peers, and one response is enough. The limit keeps the fleet's
 * cost linear. */
#define PEERS_MAX 3
#define QUERIES   2
#define PORT_DNS  53

static int wait_for(int fd, short event, uint64_t deadline_ns)
{
    const unsigned left_ms = probe_left_ms(deadline_ns);
    int error = ETIMEDOUT;
    socklen_t size = sizeof error;

    if (poll(&(struct pollfd){fd, event}, 1, (int)MIN(left_ms, PROBE_ATTEMPT_MS)) > 0 &&
        getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) < 0)
        return -errno;
    return -error;
}

/* Replaces the query by its response. Returns 0 or a negated errno. */
static int look_up(struct fleet *f, int fd, struct dns_message *m, uint64_t deadline_ns)
{
    uint8_t *bytes = arena_alloc(&f->a, DNS_UDP_MIN);

    assert(bytes);
    const int r = send(fd, bytes, dns_write(m, bytes, DNS_UDP_MIN), 0) < 0
                      ? -errno
                      : wait_for(fd, POLLIN, deadline_ns);
    if (r < 0)
        return r;
    const ssize_t n = recv(fd, bytes, DNS_UDP_MIN, 0);
    return n < 0 ? -errno : dns_read(&f->a, slice_of(bytes, (size_t)n), m);
}

/* The data of a TXT record begins with the length of its text (RFC 1035, section 3.3.14). */
static bool has_known_answer(const struct fleet *f, const struct dns_message *m, uint16_t type)
{
    const struct dns_records *answers = &m->sections[DNS_ANSWER];

    for (size_t i = 0; i < answers->n; i++) {
        const struct dns_record *record = &answers->at[i];
        if (record->type != type || !record->data.n)
            continue;
        if (type == DNS_SOA || slice_eq_str(slice_skip(record->data, 1), f->roster.settings.id))
            return true;
    }
    return false;
}

/* Asks this machine's skydns from the pod. Returns PROBE_OK with any response. */
static enum probe_state ask_skydns(struct fleet *f, const char *text, uint16_t type,
                                   uint64_t deadline_ns, struct dns_message *ret, struct err *e)
{
    struct dns_name name = {0};
    struct ip server = {0}, own;

    if (!service_applies(f, service_find("skydns")) || !probe_pod_applies(f))
        return PROBE_NONE;
    (void)ip_parse(slice_str(f->self.address), &server);
    cleanup_close int fd = probe_pod_socket(f, server.family, SOCK_DGRAM, &own, e);
    if (fd < 0)
        return PROBE_UNKNOWN;
    if (dns_name_parse(slice_str(text), &name) < 0) {
        err_say(e, ERR_CONFIG, "SKYDNS_DOMAIN is no domain");
        return PROBE_UNKNOWN;
    }
    const union probe_address to = probe_address_of(server, PORT_DNS);
    *ret = (struct dns_message){
        .flags = DNS_RD, .name = dns_name_slice(&name), .type = type, .class = DNS_IN};
    int r = connect(fd, &to.any, sizeof to) < 0 ? -errno : -ETIMEDOUT;
    for (int i = 0; i < QUERIES && r == -ETIMEDOUT; i++)
        r = look_up(f, fd, ret, deadline_ns);
    if (r < 0)
        err_set(e, r, "ask %s", text_host_port(&f->a, f->self.address, PORT_DNS));
    return r < 0 ? PROBE_FAILED : PROBE_OK;
}

static enum probe_state judge_rcode(struct fleet *f, const struct dns_message *m, struct err *e)
{
    if (m->rcode == DNS_NOERROR || m->rcode == DNS_NXDOMAIN)
        return PROBE_OK;
    err_say(e, ERR_UNAVAILABLE, "%s responds with the error %d",
            text_host_port(&f->a, f->self.address, PORT_DNS), m->rcode);
    return PROBE_FAILED;
}

enum probe_state probe_name(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const bool has_canary = canary_applies(&f->roster.settings);
    const uint16_t type = has_canary ? DNS_TXT : DNS_SOA;
    const char *text = has_canary ? canary_name(f) : canary_domain(f);
    struct dns_message m = {0};
    enum probe_state state = ask_skydns(f, text, type, deadline_ns, &m, e);

    if (state == PROBE_OK)
        state = judge_rcode(f, &m, e);
    if (state != PROBE_OK || has_known_answer(f, &m, type))
        return state;
    err_say(e, ERR_NOT_FOUND, "%s lacks the fleet's record for %s",
            text_host_port(&f->a, f->self.address, PORT_DNS), text);
    return PROBE_FAILED;
}

/* Tests forwarding with a random name below "invalid", which no cache has and any name server
 * denies (RFC 6761, section 6.4). Forwarding that is turned off or refused is intended, and no
 * failure. */
enum probe_state probe_forwarding(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const char *text = text_fmt(&f->a, "%s.stead-probe.invalid", fleet_random_hex(f, 8)),
               *settings = "";
    struct dns_message m = {0};

    if (fleet_read_file(f, service_find("skydns")->path, &settings, NULL) == 0 &&
        strstr(settings, "-no-rec=true"))
        return PROBE_NONE;
    const enum probe_state state = ask_skydns(f, text, DNS_A, deadline_ns, &m, e);
    if (state != PROBE_OK)
        return state;
    return m.rcode == DNS_REFUSED ? PROBE_NONE : judge_rcode(f, &m, e);
}

static bool read_subnet_env(struct fleet *f, struct subnet_env *ret)
{
    const char *text;

    return fleet_read_file(f, SUBNET_ENV_PATH, &text, NULL) == 0 &&
           subnet_env_parse(slice_str(text), ret, &(struct err){0}) == 0;
}

bool probe_read_subnet(struct fleet *f, struct cidr *ret_network, struct cidr *ret_subnet)
{
    struct subnet_env env = {0};

    if (!read_subnet_env(f, &env))
        return false;
    const size_t family = !env.subnet[0].ip.family;
    *ret_network = env.networks[family][0];
    *ret_subnet = env.subnet[family];
    return true;
}

/* A peer must not be able to direct this machine to an address outside the pods' network. */
static bool is_remote_pod(struct fleet *f, const struct ip *ip)
{
    const size_t family = ip->family == AF_INET6;
    struct subnet_env env = {0};

    return read_subnet_env(f, &env) && cidr_contains(&env.networks[family][0], ip) &&
           !cidr_contains(&env.subnet[family], ip);
}

enum probe_state probe_connect_to_pod(struct fleet *f, const char *address, uint64_t deadline_ns,
                                      struct err *e)
{
    struct ip peer, own;

    if (ip_parse(slice_str(address), &peer) < 0 || !is_remote_pod(f, &peer)) {
        err_say(e, ERR_MALFORMED, "its pod is in no other subnet of the pods' network");
        return PROBE_UNKNOWN;
    }
    cleanup_close int fd = probe_pod_socket(f, peer.family, SOCK_STREAM, &own, e);
    if (fd < 0)
        return PROBE_UNKNOWN;
    const union probe_address to = probe_address_of(peer, PROBE_POD_PORT);
    const int r = connect(fd, &to.any, sizeof to) < 0 && errno != EINPROGRESS
                      ? -errno
                      : wait_for(fd, POLLOUT, deadline_ns);
    if (r < 0) {
        err_set(e, r, "connect to its pod");
        return PROBE_FAILED;
    }
    return PROBE_OK;
}

/* Connects to a peer's probe pod. A peer without rkt has none, and neither has one of release
 * 0.3. A third of the time is left for the connection, and another for the next peer if there is
 * one. */
static enum probe_state try_peer(struct fleet *f, const struct machine *m, bool is_last,
                                 uint64_t deadline_ns, struct err *e)
{
    const unsigned timeout_ms = probe_left_ms(deadline_ns) / 3 * (is_last ? 2 : 1) + 1;
    struct json *pod = NULL;
    const int r = api_call(f, m, "/v1/probe-pod", NULL, timeout_ms, &pod, e);

    if (r < 0)
        return r == ERR_UNIMPLEMENTED ? PROBE_NONE : PROBE_UNKNOWN;
    const char *address = text_member(&f->a, pod, "address");
    const enum probe_state state = probe_connect_to_pod(f, address, deadline_ns, e);
    if (state == PROBE_OK)
        (void)fleet_write_file(f, PEER_FILE, address, 0600, NULL, NULL);
    return state;
}

enum probe_state probe_packet(struct fleet *f, uint64_t deadline_ns, struct err *e)
{
    const struct machine *own = roster_find_key(&f->roster, f->self.key);
    const size_t first = own ? (size_t)(own - f->roster.machines) : 0;
    enum probe_state worst = PROBE_NONE;
    const char *last;
    struct ip address;

    if (!probe_pod_applies(f))
        return PROBE_NONE;
    cleanup_close int fd = probe_pod_socket(f, AF_INET, SOCK_DGRAM, &address, e);
    if (fd < 0)
        return PROBE_UNKNOWN;
    if (fleet_read_file(f, PEER_FILE, &last, NULL) == 0 &&
        probe_connect_to_pod(f, last, deadline_ns, e) == PROBE_OK)
        return PROBE_OK;
    (void)fleet_remove_file(PEER_FILE, e);
    const size_t end = MIN(f->roster.n, (size_t)PEERS_MAX + 1);
    for (size_t i = 1; i < end; i++) {
        const struct machine *m = &f->roster.machines[(first + i) % f->roster.n];
        struct err why = {0};
        const enum probe_state state = try_peer(f, m, i + 1 == end, deadline_ns, &why);
        if (state == PROBE_OK)
            return state;
        if (state != PROBE_NONE && worst != PROBE_FAILED) {
            worst = state;
            err_say(e, ERR_UNAVAILABLE, "%s: %s", m->name, why.msg);
        }
    }
    return worst;
}
