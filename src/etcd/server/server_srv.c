/* What a member asks DNS at its first start: who begins the cluster, if it is told a domain, and
 * which names are those of one machine. */
#include "etcd/server/server_internal.h"

#include "base/log.h"
#include "etcd/cluster/cluster_srv.h"
#include "io/lookup.h"
#include "io/srv.h"

#define TARGETS_BYTES_MAX (1u << 17) /* names of 255 bytes in all records of two answers */

struct finding {
    struct arena arena; /* holds the names */
    struct srv_place places[2 * SRV_MAX];
    size_t n;
    struct err nothing[2]; /* why a service has no records */
};

/* Records of one service. That there are none is no failure: the other one has them. */
static void ask(const struct etcd_conf *c, bool tls, struct finding *f)
{
    const char *suffix = c->discovery_srv_name ? c->discovery_srv_name : "";
    cleanup_free char *service =
        xasprintf("etcd-server%s%s%s", tls ? "-ssl" : "", *suffix ? "-" : "", suffix);
    cleanup_free char *name = xasprintf("_%s._tcp.%s", service, c->discovery_srv);
    struct err *e = &f->nothing[tls];
    struct srv found[SRV_MAX];
    size_t n, before = f->n;

    if (srv_lookup(&f->arena, name, found, &n, e) < 0)
        err_wrap(e, e->code, "error querying DNS SRV records for _%s", service);
    for (size_t i = 0; i < n; i++)
        if (strcmp(found[i].target, ".") != 0) /* "no such service here" (RFC 2782) */
            f->places[f->n++] =
                (struct srv_place){.host = found[i].target, .port = found[i].port, .tls = tls};
    if (f->n == before && !e->msg[0])
        err_set(e, ERR_UNAVAILABLE, "SRV records for _%s name no host", service);
    log_info("embed", "get cluster for etcd-server SRV", LOG_STR("service-name", service),
             LOG_STR("discovery-srv", c->discovery_srv), LOG_U64("found", f->n - before),
             LOG_STR("error", e->msg));
}

static int resolve(const char *host, uint16_t port, struct addrinfo **ret, struct err *e)
{
    int r = lookup_untimed(host, port, AF_UNSPEC, ret);

    return r == 0 ? 0 : err_set(e, ERR_UNAVAILABLE, "lookup '%s': %s", host, lookup_error(r));
}

static bool share_address(const struct addrinfo *a, const struct addrinfo *b)
{
    for (; a; a = a->ai_next)
        for (const struct addrinfo *x = b; x; x = x->ai_next)
            if (a->ai_addrlen == x->ai_addrlen &&
                memcmp(a->ai_addr, x->ai_addr, a->ai_addrlen) == 0)
                return true;
    return false;
}

static bool url_alike(const char *a, const char *b)
{
    cleanup_addrinfo struct addrinfo *here = NULL;
    cleanup_addrinfo struct addrinfo *there = NULL;
    struct etcd_url x, y;

    return strcmp(a, b) == 0 ||
           (etcd_url_parse(a, &x, NULL) == 0 && etcd_url_parse(b, &y, NULL) == 0 &&
            x.tls == y.tls && x.port == y.port && resolve(x.host, x.port, &here, NULL) == 0 &&
            resolve(y.host, y.port, &there, NULL) == 0 && share_address(here, there));
}

static bool all_among(char *const *urls, char *const *others)
{
    for (; *urls; urls++) {
        char *const *other = others;
        while (*other && !url_alike(*urls, *other))
            other++;
        if (!*other)
            return false;
    }
    return true;
}

bool server_urls_alike(char *const *a, char *const *b)
{
    return all_among(a, b) && all_among(b, a);
}

/* Every name must have an address: a member that is left out of the list because of a name server
 * that fails for a moment would make another cluster. */
static int find_own(struct finding *f, const char *peer_url, struct err *e)
{
    cleanup_addrinfo struct addrinfo *own = NULL;
    struct etcd_url u;
    int r = etcd_url_parse(peer_url, &u, e);

    if (r == 0)
        r = resolve(u.host, u.port, &own, e);
    for (size_t i = 0; i < f->n && r == 0; i++) {
        cleanup_addrinfo struct addrinfo *there = NULL;
        r = resolve(f->places[i].host, f->places[i].port, &there, e);
        if (r < 0) {
            err_wrap(e, r, "SRV records name a host without an address");
            break;
        }
        f->places[i].own = share_address(own, there);
    }
    return r;
}

int server_ask_dns(const struct etcd_conf *c, char **ret_list, char **ret_own, struct err *e)
{
    cleanup_free struct finding *f = xcalloc(1, sizeof *f);
    char *const *urls = c->initial_advertise_peer_urls;
    int r = 0;

    if (urls_count(urls) != 1)
        return err_set(e, ERR_CONFIG,
                       "--discovery-srv finds members that have one peer URL each, but "
                       "--initial-advertise-peer-urls lists %zu",
                       urls_count(urls));
    arena_init(&f->arena, TARGETS_BYTES_MAX);
    ask(c, true, f);
    ask(c, false, f);
    if (!f->n)
        r = err_set(e, ERR_UNAVAILABLE, "--discovery-srv %s: no members found: %s; %s",
                    c->discovery_srv, f->nothing[1].msg, f->nothing[0].msg);
    if (r == 0)
        r = find_own(f, urls[0], e);
    if (r == 0)
        r = srv_members(f->places, f->n, c->name, urls[0], ret_list, ret_own, e);
    if (r == 0)
        log_info("embed", "got bootstrap from DNS for etcd-server",
                 LOG_STR("initial-cluster", *ret_list));
    arena_deinit(&f->arena);
    return r;
}
