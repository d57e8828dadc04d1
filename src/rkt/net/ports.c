#include "rkt/net/ports.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>

#include "base/file.h"
#include "rkt/net/flows.h"
#include "rkt/net/localnet.h"
#include "rkt/net/member.h"

static const struct {
    const char *name;
    uint8_t number;
    int socket;
} protocols[] = {
    {"tcp", IPPROTO_TCP, SOCK_STREAM},
    {"udp", IPPROTO_UDP, SOCK_DGRAM},
    {"sctp", IPPROTO_SCTP, SOCK_STREAM},
};

static size_t protocol_of(uint8_t number)
{
    size_t i = 0;

    while (protocols[i].number != number)
        i++;
    return i;
}

/* Sorted out by case-insensitive name; "" is tcp. */
static int protocol_parse(struct slice name, uint8_t *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(protocols); i++)
        if (name.n == 0 || (name.n == strlen(protocols[i].name) &&
                            strncasecmp((const char *)name.p, protocols[i].name, name.n) == 0)) {
            *ret = protocols[i].number;
            return 0;
        }
    return -EINVAL;
}

static bool same_host_port(const struct nat_port *a, const struct nat_port *b)
{
    return a->proto == b->proto && a->host == b->host &&
           (!a->host_ip.family || !b->host_ip.family || ip_eq(&a->host_ip, &b->host_ip));
}

static int add(const struct nat_port *p, struct nat_port *ret, size_t *ret_n, struct err *e)
{
    if (*ret_n == NAT_PORTS_MAX)
        return err_set(e, ERR_LIMIT, "more than %d forwarded ports", NAT_PORTS_MAX);
    for (size_t i = 0; i < *ret_n; i++)
        if (same_host_port(&ret[i], p))
            return err_set(e, ERR_CONFIG,
                           "conflicting ports: the host's port %u/%s is asked for twice", p->host,
                           protocols[protocol_of(p->proto)].name);
    ret[(*ret_n)++] = *p;
    return 0;
}

/* A port of the manifest may stand for a range. */
static int parse_exposed(const struct ac_exposed_port *v, struct nat_port *ret, size_t *ret_n,
                         struct err *e)
{
    struct nat_port p = {0};
    int r = 0;

    if (!v->pod_port)
        return err_set(e, ERR_CONFIG, "port \"%s\" is of no app", v->name);
    if (protocol_parse(slice_str(v->pod_port->protocol), &p.proto) < 0)
        return err_set(e, ERR_CONFIG, "port \"%s\": protocol \"%s\" cannot be forwarded", v->name,
                       v->pod_port->protocol);
    if (v->host_ip && v->host_ip[0] && ip_parse(slice_str(v->host_ip), &p.host_ip) < 0)
        return err_set(e, ERR_CONFIG, "port \"%s\": \"%s\" is no IP address", v->name, v->host_ip);
    uint32_t count = MAX(v->pod_port->count, 1U);
    for (uint32_t i = 0; r == 0 && i < count; i++) {
        uint64_t host = (uint64_t)v->host_port + i, pod = (uint64_t)v->pod_port->port + i;
        if (host == 0 || pod == 0 || host > UINT16_MAX || pod > UINT16_MAX)
            return err_set(e, ERR_CONFIG, "port \"%s\": ports go from 1 to 65535", v->name);
        p.host = (uint16_t)host;
        p.pod = (uint16_t)pod;
        r = add(&p, ret, ret_n, e);
    }
    return r;
}

int ports_parse(const struct ac_exposed_port *v, size_t n, struct nat_port *ret, size_t *ret_n,
                struct err *e)
{
    int r = 0;

    *ret_n = 0;
    for (size_t i = 0; r == 0 && i < n; i++)
        r = parse_exposed(&v[i], ret, ret_n, e);
    return r;
}

/* ---- as plugins have them ---- */

struct json *ports_runtime(struct arena *a, const struct nat_port *v, size_t n)
{
    struct json *list = json_arr(a), *ret = json_obj(a);
    char text[IP_TEXT];

    for (size_t i = 0; i < n; i++) {
        struct json *p = json_obj(a);
        json_set_cstr(p, "hostPort", json_i64(a, v[i].host));
        json_set_cstr(p, "containerPort", json_i64(a, v[i].pod));
        json_set_cstr(p, "protocol", json_cstr(a, protocols[protocol_of(v[i].proto)].name));
        json_set_cstr(p, "hostIP", json_fmt(a, "%s", ip_text(&v[i].host_ip, text)));
        json_add(list, p);
    }
    json_set_cstr(ret, "portMappings", list);
    return ret;
}

int ports_from_mappings(const struct json *list, struct nat_port *ret, size_t *ret_n, struct err *e)
{
    *ret_n = 0;
    json_each (it, list) {
        struct nat_port p = {0};
        int64_t host = 0, pod = 0;
        struct slice ip = member_str(it, "hostIP");
        if (member_int(it, "hostPort", 0, UINT16_MAX, &host) < 0 ||
            member_int(it, "containerPort", 1, UINT16_MAX, &pod) != 0 ||
            protocol_parse(member_str(it, "protocol"), &p.proto) < 0 ||
            (ip.n && ip_parse(ip, &p.host_ip) < 0))
            return err_set(e, ERR_CONFIG, "a port mapping has a wrong port, protocol or address");
        if (host == 0) /* exposed, but not on the host */
            continue;
        p.host = (uint16_t)host;
        p.pod = (uint16_t)pod;
        int r = add(&p, ret, ret_n, e);
        if (r < 0)
            return r;
    }
    return 0;
}

/* ---- on the host ---- */

static int bind_port(int fd, const struct nat_port *p)
{
    struct sockaddr_in in4 = {.sin_family = AF_INET, .sin_port = htons(p->host)};
    struct sockaddr_in6 in6 = {.sin6_family = AF_INET6, .sin6_port = htons(p->host)};

    if (p->host_ip.family == AF_INET6) {
        memcpy(&in6.sin6_addr, p->host_ip.b, sizeof(in6.sin6_addr));
        return bind(fd, (const struct sockaddr *)&in6, sizeof(in6));
    }
    memcpy(&in4.sin_addr, p->host_ip.b, sizeof(in4.sin_addr));
    return bind(fd, (const struct sockaddr *)&in4, sizeof(in4));
}

static int in_use(const struct nat_port *p, struct err *e)
{
    return err_set(
        e, ERR_CONFIG,
        "port %u/%s of the host is in use: choose another with --port, or stop what has it",
        p->host, protocols[protocol_of(p->proto)].name);
}

/* A socket that has the port; -1 where the kernel has no such protocol, so nobody else has the port
 * either. */
static int reserve(const struct nat_port *p, int *ret, struct err *e)
{
    size_t i = protocol_of(p->proto);
    int family = p->host_ip.family ? p->host_ip.family : AF_INET, on = 1;
    cleanup_close int fd = socket(family, protocols[i].socket | SOCK_CLOEXEC, protocols[i].number);

    *ret = -1;
    if (fd < 0)
        return errno == EPROTONOSUPPORT ? 0 : err_set(e, -errno, "reserve port %u", p->host);
    /* The address may come later, with another interface. */
    (void)setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &on, sizeof(on));
    /* Old connections of a service that has ended are no obstacle; one that listens still is. */
    if (protocols[i].socket == SOCK_STREAM)
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (bind_port(fd, p) < 0)
        return errno == EADDRINUSE ? in_use(p, e)
                                   : err_set(e, -errno, "reserve port %u of the host", p->host);
    *ret = take_fd(&fd);
    return 0;
}

int ports_reserve(const struct nat_port *v, size_t n, struct ports_held *ret, struct err *e)
{
    int r = 0;

    ret->n = 0;
    for (size_t i = 0; r == 0 && i < n; i++)
        r = reserve(&v[i], &ret->fds[ret->n++], e);
    return r;
}

int ports_hold(const struct ports_held *h, const struct nat_port *v, struct err *e)
{
    for (size_t i = 0; i < h->n; i++) {
        if (h->fds[i] < 0 || protocols[protocol_of(v[i].proto)].socket != SOCK_STREAM)
            continue;
        if (listen(h->fds[i], 0) < 0)
            return errno == EADDRINUSE ? in_use(&v[i], e)
                                       : err_set(e, -errno, "hold port %u of the host", v[i].host);
    }
    return 0;
}

void ports_release(struct ports_held *h)
{
    while (h->n)
        cleanup_close_p(&h->fds[--h->n]);
}

int ports_forward(const char *table, const struct cidr *pod, const struct nat_port *v, size_t n,
                  struct err *e)
{
    char mark[LOCALNET_MARK_MAX] = "";
    int r = pod->ip.family == AF_INET ? localnet_mark(&pod->ip, mark) : 0;

    if (r < 0)
        return err_set(e, r, "find the way to the pod");
    r = nat_forward(table, pod, v, n, mark);
    if (r < 0)
        return nat_failed(e, r, "forward ports");
    flows_forget(v, n);
    r = localnet_open(mark); /* now that there is the rule that nothing comes in */
    return r < 0 ? err_set(e, r, "let 127.0.0.1 reach the pod") : 0;
}

int ports_stop(const char *table)
{
    char mark[LOCALNET_MARK_MAX];

    localnet_find(table, mark);
    localnet_settle(mark, table);
    int r = nat_remove(table);
    localnet_settle(mark, r < 0 ? table : NULL);
    return r;
}
