/* Whether a new member could reach this one. A member on another machine cannot reach a loopback
 * address, and once it is added, the cluster may lack the quorum to correct anything. */
#include "etcd/server/server_internal.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <strings.h>

/* IPv4 addresses are mapped into IPv6. False: the host is a name. */
static bool parse_address(const char *host, struct in6_addr *ret)
{
    *ret = (struct in6_addr){.s6_addr = {[10] = 0xff, [11] = 0xff}};
    return inet_pton(AF_INET, host, &ret->s6_addr[12]) == 1 || inet_pton(AF_INET6, host, ret) == 1;
}

static bool is_loopback(const char *host)
{
    const char *last_label = strrchr(host, '.');
    struct in6_addr a;

    if (!parse_address(host, &a))
        return strcasecmp(last_label ? last_label + 1 : host, "localhost") == 0;
    return IN6_IS_ADDR_LOOPBACK(&a) ||
           (IN6_IS_ADDR_V4MAPPED(&a) && a.s6_addr[12] == IN_LOOPBACKNET);
}

static bool has_address(const struct ifaddrs *i, const struct in6_addr *a)
{
    const struct sockaddr_in *v4 = (const void *)i->ifa_addr;
    const struct sockaddr_in6 *v6 = (const void *)i->ifa_addr;

    if (i->ifa_addr && i->ifa_addr->sa_family == AF_INET)
        return IN6_IS_ADDR_V4MAPPED(a) && memcmp(&v4->sin_addr, &a->s6_addr[12], 4) == 0;
    return i->ifa_addr && i->ifa_addr->sa_family == AF_INET6 &&
           IN6_ARE_ADDR_EQUAL(&v6->sin6_addr, a);
}

/* Names are not looked up, because a slow name server would hold up all clients. */
static bool is_this_machine(const char *host)
{
    char name[HOST_NAME_MAX + 1] = "";
    struct ifaddrs *list;
    struct in6_addr a;
    bool found = false;

    if (is_loopback(host))
        return true;
    if (!parse_address(host, &a))
        return gethostname(name, sizeof name - 1) == 0 && strcasecmp(host, name) == 0;
    if (getifaddrs(&list) < 0)
        return false;
    for (const struct ifaddrs *i = list; i && !found; i = i->ifa_next)
        found = has_address(i, &a);
    freeifaddrs(list);
    return found;
}

static bool all_hosts(char *const *urls, bool (*holds)(const char *host))
{
    struct etcd_url u;

    for (; *urls; urls++)
        if (etcd_url_parse(*urls, &u, NULL) < 0 || !holds(u.host))
            return false;
    return true;
}

int server_check_reachable(const struct server *s, const struct member_change *x, struct err *e)
{
    const struct member *self = cluster_member(&s->cluster, s->member_id);
    bool adds = (x->type == RAFT_ADD_VOTER || x->type == RAFT_ADD_LEARNER) && !x->promote;

    if (!adds || !s->conf->strict_reconfig || !self || !self->peer_urls[0] ||
        !all_hosts(self->peer_urls, is_loopback) || all_hosts(x->member.peer_urls, is_this_machine))
        return 0;
    return err_set(e, ERR_BAD_URLS,
                   "etcdserver: a member on another machine could not reach this one at its peer "
                   "URL %s. First set --listen-peer-urls and --initial-advertise-peer-urls to an "
                   "address that the new member can reach, restart this member, and run 'etcdctl "
                   "member update %" PRIx64 " --peer-urls URL' with that address",
                   self->peer_urls[0], self->id);
}
