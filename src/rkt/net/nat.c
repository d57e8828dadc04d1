#include "rkt/net/nat.h"

#include <netinet/in.h>
#include <stdio.h>

#include <linux/netfilter_ipv4.h> /* knows what libc's headers said before it, not the other way */

#include "base/map.h"
#include "net/nft.h"

#define SMALL_MAX 4096 /* bytes of a table with a few rules */
#define RULE_MAX  512  /* of a rule for a port or an address */

static const uint8_t families[] = {AF_INET, AF_INET6};

void nat_name(const char *prefix, const char *id, const char *ifname, char out[static NAT_NAME_MAX])
{
    static const uint64_t seed[2];
    char both[512];

    int n = snprintf(both, sizeof(both), "%s/%s", id, ifname);
    snprintf(out, NAT_NAME_MAX, "%s-%016llx", prefix,
             (unsigned long long)siphash13(seed, slice_of(both, MIN((size_t)n, sizeof(both) - 1))));
}

static struct cidr multicast(uint8_t family)
{
    return (struct cidr){.ip = {family, {family == AF_INET ? 224 : 255}},
                         .bits = family == AF_INET ? 4 : 8};
}

static struct cidr host(const struct ip *a)
{
    return (struct cidr){*a, (uint8_t)(ip_len(a) * 8)};
}

struct wish { /* what a table is for */
    uint8_t family;
    const struct cidr *pods; /* addresses; those of other families are passed over */
    size_t npods;
    const struct nat_port *ports;
    size_t nports;
    const char *mark;
    const char *ifname;
};

static int remove_one(const char *table, uint8_t family)
{
    NL_MSG(m, SMALL_MAX);
    struct nft t;

    nft_begin_removal(&t, &m, family, table);
    return nft_commit(&t);
}

/* One transaction that makes the table and fills it. */
static int try_make(const char *table, const struct wish *w,
                    void (*fill)(struct nft *t, const struct wish *w))
{
    size_t max = SMALL_MAX + (w->nports + w->npods) * RULE_MAX;
    cleanup_free uint8_t *bytes = xcalloc(1, max);
    struct nl_msg m = {.b = bytes, .cap = max};
    struct nft t;

    nft_begin(&t, &m, w->family, table);
    fill(&t, w);
    return nft_commit(&t);
}

/* Makes it also when a crash has left one of that name. */
static int make(const char *table, const struct wish *w,
                void (*fill)(struct nft *t, const struct wish *w))
{
    int r = try_make(table, w, fill);

    if (r != -EEXIST)
        return r;
    r = remove_one(table, w->family);
    return r < 0 ? r : try_make(table, w, fill);
}

/* ---- masquerading ---- */

static void fill_masquerade(struct nft *t, const struct wish *w)
{
    const struct cidr many = multicast(w->family);

    nft_base_chain(t, "post", "nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC);
    for (size_t i = 0; i < w->npods; i++) {
        const struct cidr self = host(&w->pods[i].ip);
        if (self.ip.family != w->family)
            continue;
        nft_rule(t, "post");
        nft_is_from(t, &self);
        nft_is_to(t, &w->pods[i], false);
        nft_is_to(t, &many, false);
        nft_masquerade(t);
        nft_rule_end(t);
    }
}

int nat_masquerade(const char *table, const struct cidr *v, size_t n)
{
    int r = 0;

    for (size_t f = 0; r == 0 && f < ARRAY_LEN(families); f++) {
        bool any = false;
        for (size_t i = 0; i < n; i++)
            any = any || v[i].ip.family == families[f];
        if (any)
            r = make(table, &(struct wish){.family = families[f], .pods = v, .npods = n},
                     fill_masquerade);
    }
    return r;
}

/* ---- forwarding ---- */

static void forward_one(struct nft *t, const struct ip *pod, const struct nat_port *p)
{
    nft_rule(t, "ports");
    nft_is_proto(t, p->proto);
    nft_is_dport(t, p->host);
    if (p->host_ip.family) {
        struct cidr only = host(&p->host_ip);
        nft_is_to(t, &only, true);
    }
    nft_dnat(t, pod, p->pod);
    nft_rule_end(t);
}

static void to_ports_from(struct nft *t, const char *chain, uint32_t hook)
{
    nft_base_chain(t, chain, "nat", hook, NF_IP_PRI_NAT_DST);
    nft_rule(t, chain);
    nft_is_for_host(t);
    nft_jump(t, "ports");
    nft_rule_end(t);
}

/* Who the pod could not answer, or would answer past us, seems to be the host: 127.0.0.1, and the
 * pod's neighbours. */
static void hide(struct nft *t, const struct cidr *from, const struct cidr *pod)
{
    nft_rule(t, "post");
    nft_is_to(t, pod, true);
    nft_is_from(t, from);
    nft_is_forwarded_port(t, true);
    nft_masquerade(t);
    nft_rule_end(t);
}

/* Packets from 127.0.0.1 can only be sent to the pod with route_localnet, which lets the pod send
 * to 127.0.0.1 too, where services listen that trust whoever reaches them. It must not. */
static void guard_loopback(struct nft *t, const struct cidr *loopback)
{
    nft_base_chain(t, "guard", "filter", NF_INET_PRE_ROUTING, NF_IP_PRI_RAW);
    nft_rule(t, "guard");
    nft_is_from_outside(t);
    nft_is_to(t, loopback, true);
    nft_drop(t);
    nft_rule_end(t);
}

static void fill_forward(struct nft *t, const struct wish *w)
{
    static const struct cidr loopback = {.ip = {AF_INET, {127}}, .bits = 8};
    const struct cidr *pod = w->pods, self = host(&pod->ip);

    if (*w->mark)
        nft_chain(t, w->mark);
    nft_chain(t, "ports");
    for (size_t i = 0; i < w->nports; i++)
        if (!w->ports[i].host_ip.family || w->ports[i].host_ip.family == w->family)
            forward_one(t, &pod->ip, &w->ports[i]);
    to_ports_from(t, "pre", NF_INET_PRE_ROUTING);
    to_ports_from(t, "out", NF_INET_LOCAL_OUT);
    nft_base_chain(t, "post", "nat", NF_INET_POST_ROUTING, NF_IP_PRI_NAT_SRC);
    hide(t, pod, &self);
    if (w->family == AF_INET) {
        hide(t, &loopback, &self);
        guard_loopback(t, &loopback);
    }
}

int nat_forward(const char *table, const struct cidr *pod, const struct nat_port *ports, size_t n,
                const char *mark)
{
    const struct wish w = {.family = pod->ip.family,
                           .pods = pod,
                           .npods = 1,
                           .ports = ports,
                           .nports = n,
                           .mark = mark};

    return n > NAT_PORTS_MAX ? -E2BIG : make(table, &w, fill_forward);
}

/* ---- isolation ---- */

static void drop_by(struct nft *t, const char *ifname,
                    void (*by)(struct nft *t, const char *ifname))
{
    nft_rule(t, "guard");
    by(t, ifname);
    nft_is_forwarded_port(t, false);
    nft_drop(t);
    nft_rule_end(t);
}

static void fill_isolation(struct nft *t, const struct wish *w)
{
    nft_base_chain(t, "guard", "filter", NF_INET_FORWARD, NF_IP_PRI_FILTER);
    drop_by(t, w->ifname, nft_is_in_by);
    drop_by(t, w->ifname, nft_is_out_by);
}

/* By the interface, since a pod can send from any address, and for both families, whichever it was
 * given addresses of. */
int nat_isolate(const char *table, const char *ifname)
{
    int r = 0;

    for (size_t f = 0; r == 0 && f < ARRAY_LEN(families); f++)
        if (families[f] == AF_INET || access("/proc/sys/net/ipv6", F_OK) == 0)
            r = make(table, &(struct wish){.family = families[f], .ifname = ifname},
                     fill_isolation);
    return r;
}

/* ---- all ---- */

int nat_remove(const char *table)
{
    return remove_one(table, AF_UNSPEC);
}

bool nat_exists(const char *table)
{
    for (size_t i = 0; i < ARRAY_LEN(families); i++)
        if (nft_table_exists(families[i], table))
            return true;
    return false;
}

int nat_failed(struct err *e, int r, const char *what)
{
    if (r != -E2BIG)
        return err_set(e, r, "%s by nftables", what);
    err_set(
        e, ERR_LIMIT,
        "%s by nftables: the kernel allows 1024 tables that translate addresses, and this host's "
        "pods have them all",
        what);
    return r;
}
