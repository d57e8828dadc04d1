#include "vulcand/proxy/resolver.h"

#include "io/lookup.h"

void resolver_init(struct resolver *r, const char *host)
{
    *r = (struct resolver){.host = xstrdup(host)};
    list_init(&r->waiters);
    if (ip_parse(slice_str(host), &r->addresses[0]) == 0) {
        r->n_addresses = 1;
        r->expiry_ns = TASK_NEVER;
    }
}

void resolver_deinit(struct resolver *r)
{
    lookup_cancel(r->lookup);
    free(r->host);
}

static void keep_family(struct resolver *r, const struct addrinfo *found, int family)
{
    for (; found && r->n_addresses < RESOLVER_ADDRESSES_MAX; found = found->ai_next) {
        if (found->ai_family == family)
            r->addresses[r->n_addresses++] = ip_from_sockaddr(found->ai_addr);
    }
}

static void on_resolved(void *ctx, struct addrinfo *found, const char *error)
{
    struct resolver *r = ctx;

    r->lookup = NULL;
    r->expiry_ns = uv_hrtime() + (found ? RESOLVER_FRESH_NS : RESOLVER_FAILED_NS);
    if (found) {
        r->n_addresses = 0;
        keep_family(r, found, AF_INET);
        keep_family(r, found, AF_INET6);
    }
    list_for_each (it, &r->waiters) {
        list_del(it);
        task_wake(container_of(it, struct resolver_waiter, link)->task);
    }
    uv_freeaddrinfo(found);
}

int resolver_get(struct resolver *r, struct resolver_waiter *waiter)
{
    struct scheduler *s = waiter->task->scheduler;

    if (!r->lookup && s->now_ns >= r->expiry_ns)
        r->lookup = lookup_start(s->loop, r->host, 0, on_resolved, r);
    list_del(&waiter->link);
    if (r->n_addresses)
        return 1;
    if (!r->lookup)
        return -ENXIO;
    list_add_tail(&r->waiters, &waiter->link);
    return 0;
}

socklen_t socket_address_make(const struct ip *ip, uint16_t port, union socket_address *ret)
{
    if (ip->family == AF_INET) {
        ret->v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&ret->v4.sin_addr, ip->b, sizeof ret->v4.sin_addr);
        return sizeof ret->v4;
    }
    ret->v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
    memcpy(&ret->v6.sin6_addr, ip->b, sizeof ret->v6.sin6_addr);
    return sizeof ret->v6;
}

uint16_t socket_address_split(const union socket_address *a, struct ip *ret_ip)
{
    *ret_ip = ip_from_sockaddr(&a->any);
    if (ret_ip->family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&a->v6.sin6_addr)) {
        *ret_ip = (struct ip){.family = AF_INET};
        memcpy(ret_ip->b, a->v6.sin6_addr.s6_addr + 12, 4);
    }
    return ret_ip->family ? ntohs(a->v4.sin_port) : 0;
}
