#include "vault/server/standby.h"

#include "vault/cluster/cluster.h"
#include "vault/core/engine.h"
#include "vault/core/place.h"
#include "vault/sys/sys.h"

/* Sets rq->route if the node serves the request itself. */
static bool is_local(struct request *rq)
{
    struct slice sys = SLICE_LIT("sys/");

    if (!slice_starts(rq->path, sys))
        return false;
    rq->rest = slice_skip(rq->path, sys.n);
    const struct route *route = route_find(rq, &sys_engine);
    rq->route =
        route && (route->sealed_ok || (route->anon_if && route->anon_if(rq))) ? route : NULL;
    return rq->route;
}

/* Scripts unseal one node right after they have initialized another. */
static bool needs_current_keys(const struct request *rq)
{
    return slice_eq_str(rq->path, "sys/unseal") || slice_eq_str(rq->path, "sys/init");
}

void standby_catch_up(struct vault *v)
{
    place_wait(v, true);
    cluster_catch_up(v->cluster);
    place_wait(v, false);
}

bool standby_admit(struct request *rq)
{
    struct vault *v = rq->vault;

    if (cluster_enter(v->cluster))
        return true;
    bool local = vault_sealed(v) || is_local(rq);
    rq->route = NULL;
    if (local && needs_current_keys(rq))
        standby_catch_up(v);
    if (local)
        return false;
    place_wait(v, true);
    cluster_wait_for_leader(v->cluster);
    place_wait(v, false);
    return cluster_enter(v->cluster);
}

/* As in Vault, a path within the address is dropped, and the scheme defaults to https. */
static int redirect(struct request *rq, const char *address)
{
    const char *mark = strstr(address, "://"), *host = mark ? mark + 3 : address;
    struct slice query = rq->http->query;

    rq->resp.status = 307;
    rq->resp.location =
        (const char *)arena_fmt(rq->arena, "%s%.*s%.*s%s%.*s", mark ? "" : "https://",
                                (int)(host - address + (ptrdiff_t)strcspn(host, "/")), address,
                                SLICE_ARG(rq->http->path), query.n ? "?" : "", SLICE_ARG(query))
            .p;
    return 0;
}

int standby_process(struct request *rq)
{
    struct cluster_status status;

    if (is_local(rq)) {
        int r = route_resolve(rq, &sys_engine);
        return r < 0 ? r : route_run(rq);
    }
    cluster_status(rq->vault->cluster, &status);
    if (!status.ha_enabled)
        return req_fail(rq, 503, "%s",
                        status.connected ? "another server has the lock in etcd, or its lease has "
                                           "not ended yet; several nodes need ha_enabled"
                                         : "the storage in etcd cannot be reached");
    /* A redirect would seal another node than the one that was meant. */
    if (slice_eq_str(rq->path, "sys/seal"))
        return req_fail(rq, 500, "vault cannot seal when in standby mode; please restart instead");
    if (!status.leader.api_addr[0] || !rq->http)
        return req_fail(rq, 500, "local node not active but active cluster node not found");
    return redirect(rq, status.leader.api_addr);
}
