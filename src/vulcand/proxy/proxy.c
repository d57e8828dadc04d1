#include <sys/resource.h>

#include "base/log.h"
#include "vulcand/proxy/pool.h"

#define WARNINGS_PER_S    5  /* on average, with bursts of ten seconds' worth */
#define SPARE_DESCRIPTORS 64 /* for listeners, etcd, the API and logs */

struct slice proxy_date(struct proxy *p)
{
    if (p->scheduler.now_ns >= p->date_expiry_ns) {
        uint64_t wall_ns = clock_wall_ns(&clock_system);
        time_t seconds = (time_t)(wall_ns / NS_PER_S);
        struct tm tm;

        (void)strftime(p->date, sizeof p->date, "%a, %d %b %Y %H:%M:%S GMT",
                       gmtime_r(&seconds, &tm));
        p->date_expiry_ns = p->scheduler.now_ns + NS_PER_S - wall_ns % NS_PER_S;
    }
    return slice_str(p->date);
}

bool proxy_may_warn(struct proxy *p)
{
    uint64_t now_ns = p->scheduler.now_ns;

    if (p->log_clock_ns > now_ns + 10 * NS_PER_S)
        return false;
    p->log_clock_ns = MAX(p->log_clock_ns, now_ns) + NS_PER_S / WARNINGS_PER_S;
    return true;
}

bool proxy_find_memory(struct proxy *p)
{
    while (buffer_total_bytes() >= p->options.max_buffer_bytes) {
        if (!client_evict(p))
            return false;
    }
    return true;
}

bool proxy_free_descriptor(struct proxy *p)
{
    return pool_evict(p) || client_evict(p);
}

static void check_drained(struct task *task)
{
    struct proxy *p = container_of(task, struct proxy, drain);

    if (p->n_clients == 0 && p->drained)
        take_ptr (&p->drained)(p->drained_ctx);
}

/* Every client may need a second descriptor for its server. */
static void fit_descriptor_limit(struct proxy_options *o)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    o->max_connections = MIN(
        o->max_connections, (MAX(limit.rlim_max, 2ul * SPARE_DESCRIPTORS) - SPARE_DESCRIPTORS) / 2);
}

int proxy_new(uv_loop_t *loop, const struct proxy_options *options, struct routing *routing,
              struct certs *certs, struct proxy **ret)
{
    cleanup_free struct proxy *p = xcalloc(1, sizeof *p);
    int r = scheduler_init(&p->scheduler, loop);

    if (r < 0)
        return r;
    p->options = *options;
    fit_descriptor_limit(&p->options);
    p->routing = routing;
    p->certs = certs;
    list_init(&p->listeners);
    list_init(&p->retired_listeners);
    list_init(&p->offered_sockets);
    list_init(&p->idle_clients);
    list_init(&p->idle_servers);
    list_init(&p->servers);
    task_init(&p->drain, &p->scheduler, check_drained);
    *ret = take_ptr(&p);
    return 0;
}

void proxy_start(struct proxy *p)
{
    assert(p->state == PROXY_LOADING);
    p->state = PROXY_SERVING;
    listener_start_all(p);
    listener_close_offered(p);
}

static struct listener *open_listener_at(struct proxy *p, size_t index)
{
    list_for_each (it, &p->listeners) {
        struct listener *l = container_of(it, struct listener, link);

        if (l->fd >= 0 && index-- == 0)
            return l;
    }
    return NULL;
}

bool proxy_socket_at(struct proxy *p, size_t index, struct proxy_socket *ret)
{
    const struct listener *l = open_listener_at(p, index);

    if (l)
        *ret = (struct proxy_socket){l->is_unix ? "unix" : "tcp", l->address, l->fd};
    return l;
}

bool proxy_connections_at(struct proxy *p, size_t index, struct report_connections *ret)
{
    const struct listener *l = open_listener_at(p, index);

    if (l) {
        *ret = (struct report_connections){.address = l->address};
        client_count(l, ret);
    }
    return l;
}

void proxy_drain(struct proxy *p, bool has_successor, void (*done)(void *ctx), void *ctx)
{
    assert(p->state != PROXY_DRAINING);
    p->state = PROXY_DRAINING;
    p->drained = done;
    p->drained_ctx = ctx;
    listener_close_offered(p);
    list_for_each (it, &p->listeners)
        listener_retire(container_of(it, struct listener, link),
                        has_successor ? PROXY_HANDOVER_GRACE_NS : PROXY_STOP_GRACE_NS,
                        has_successor);
    task_wake(&p->drain);
}

void proxy_abort(struct proxy *p)
{
    if (p->n_clients)
        log_warn("proxy", "closing the connections that are left", LOG_U64("count", p->n_clients));
    list_for_each (it, &p->retired_listeners)
        client_abort_all(container_of(it, struct listener, link));
}

void proxy_close(struct proxy *p)
{
    assert(p->state != PROXY_SERVING && p->n_clients == 0);
    p->state = PROXY_DRAINING;
    listener_close_offered(p);
    pool_close_all(p);
    task_stop(&p->drain);
    scheduler_close(&p->scheduler);
}

void proxy_free(struct proxy *p)
{
    free(p);
}
