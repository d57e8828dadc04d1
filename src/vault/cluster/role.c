/* role: the changes of a node's role, and its start and end. */
#include "vault/cluster/cluster_internal.h"
#include "vault/cluster/link.h"
#include "vault/store/metrics.h"

void cluster_set_role(struct cluster *c, enum cluster_role role, int64_t term)
{
    const uint64_t now_ns = clock_wall_ns(c->vault->clock);

    pthread_mutex_lock(&c->mutex);
    if (role == ROLE_HANDING_OVER)
        metric_observe(c->role == ROLE_ACTIVE ? TIME_LEADERSHIP_LOST : TIME_LEADERSHIP_FAILED,
                       now_ns - MIN(now_ns, c->active_since_wall_ns));
    c->role = role;
    c->term = term;
    c->active_since_wall_ns = now_ns;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->mutex);
}

static bool has_no_requests(const void *cluster)
{
    return !((const struct cluster *)cluster)->requests;
}

void cluster_deactivate(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    cluster_wait(c, CLUSTER_WAIT_MS, has_no_requests, c);
    pthread_mutex_unlock(&c->mutex);
    vault_deactivate(c->vault);
}

void cluster_wake(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    c->ops->wake(c);
    pthread_mutex_unlock(&c->mutex);
}

void cluster_resign_soon(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    c->must_resign = true;
    c->ops->wake(c);
    pthread_mutex_unlock(&c->mutex);
}

static void seal_changed(struct cluster *c, bool sealed)
{
    if (!c)
        return;
    pthread_mutex_lock(&c->mutex);
    c->must_resign |= sealed;
    if (c->alone && !sealed)
        c->active_since_wall_ns = clock_wall_ns(&clock_system);
    c->ops->wake(c);
    if (c->link)
        link_wake(c->link);
    pthread_mutex_unlock(&c->mutex);
}

void cluster_unsealed(struct cluster *c)
{
    seal_changed(c, false);
}

void cluster_sealed(struct cluster *c)
{
    seal_changed(c, true);
}

void cluster_step_down(struct cluster *c)
{
    METRIC_TIMED(TIME_STEP_DOWN);
    pthread_mutex_lock(&c->mutex);
    if (c->ha_enabled && !c->alone)
        c->must_resign = c->stepping_down = true;
    c->ops->wake(c);
    pthread_mutex_unlock(&c->mutex);
}

void cluster_set_cannot_audit(struct cluster *c, bool cannot)
{
    if (!c || c->cannot_audit == cannot)
        return;
    c->cannot_audit = cannot;
    cluster_wake(c);
}

void cluster_catch_up(struct cluster *c)
{
    if (c->ops->catch_up)
        c->ops->catch_up(c);
}

/*
 * Starting and stopping.
 */

void cluster_init(struct cluster *c, const struct cluster_ops *ops, struct store *s)
{
    c->ops = ops;
    c->store = s;
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->changed, NULL);
    store_set_log(s, &c->log);
}

void cluster_deinit(struct cluster *c)
{
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->mutex);
    free(c->nodes);
}

int cluster_start(struct cluster *c, struct vault *v, struct link *link, struct err *e)
{
    c->vault = v;
    if (link)
        link_start(link, v);
    pthread_mutex_lock(&c->mutex);
    c->link = link;
    pthread_mutex_unlock(&c->mutex);
    return c->ops->start(c, e);
}

void cluster_disconnected(struct cluster *c)
{
    pthread_mutex_lock(&c->mutex);
    struct link *link = take_ptr(&c->link);
    pthread_mutex_unlock(&c->mutex);
    if (link)
        link_stop(link, c->disconnected, c->disconnected_ctx);
    else
        c->disconnected(c->disconnected_ctx);
}

void cluster_disconnect(struct cluster *c, void (*done)(void *ctx), void *ctx)
{
    if (!c) {
        done(ctx);
        return;
    }
    c->disconnected = done;
    c->disconnected_ctx = ctx;
    (c->ops->disconnect ?: cluster_disconnected)(c);
}

void cluster_stop(struct cluster *c)
{
    if (c && c->ops->stop)
        c->ops->stop(c);
}

void cluster_free(struct cluster *c)
{
    if (c)
        c->ops->free(c);
}
