#include "vulcand/proxy/refusals.h"

#include <pthread.h>

#include "base/clock.h"
#include "vulcand/routing/live.h"

/* How long the refusal of a middleware's server is reported. Such a server is in no backend, so its
 * deletion cannot be noticed. */
#define ALONE_SHOWN_NS (60 * NS_PER_S)

/* What a middleware's server from Kubernetes is called among the refused routes. */
#define KUBE_ALONE_NAME MODEL_KUBE_PREFIX "auth-url"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
/* Kubernetes' servers have their own record, so that a tenant cannot hide a stored server's
 * refusal. */
static struct last_refusal {
    /* The reason for the last refusal, or NULL. It may be read without the mutex. */
    const char *_Atomic why;
    char *key, *url;
    bool is_alone;
    uint64_t time_ns;
} last_stored, last_kube;

/* A refused server, which is NULL for that of a middleware. `why` is NULL if nothing is refused. */
struct finding {
    const struct live_server *server;
    const char *why;
};

static const char *judge(const struct destination_rules *rules, const char *backend_id,
                         const struct model_server *server, struct ip ip, bool is_own)
{
    const struct destination to = {ip, server->port};
    const char *why = destination_refusal(rules, to, is_own);

    return why && destination_is_kept(rules, backend_id, server->host, to) ? NULL : why;
}

const char *refusals_check(const struct destination_rules *rules, const struct upstream *u,
                           struct ip ip, bool is_own)
{
    const char *why = judge(rules, u->backend_id, u->server, ip, is_own);
    const bool is_kube = model_id_is_kube(slice_str(u->backend_id));
    struct last_refusal *last = is_kube ? &last_kube : &last_stored;

    if (!why && !last->why)
        return NULL;
    pthread_mutex_lock(&mutex);
    if (why) {
        free(last->key);
        free(last->url);
        last->key = xasprintf("%s/%s", u->backend_id, u->server_id);
        last->url = xstrdup(u->server->url);
        last->is_alone = strcmp(u->backend_id, is_kube ? MODEL_KUBE_PREFIX : "") == 0;
        last->time_ns = clock_mono_ns(&clock_system);
    }
    /* The refusal is cleared when the same URL is allowed, because a name may have another address
     * that is allowed, or get one later. */
    if (why || strcmp(last->url, u->server->url) == 0)
        last->why = why;
    pthread_mutex_unlock(&mutex);
    return why;
}

static struct finding find_last(const struct routing *r, const struct last_refusal *last)
{
    struct finding found = {0};

    pthread_mutex_lock(&mutex);
    const struct live_server *s = last->why ? map_get(&r->servers, slice_str(last->key)) : NULL;
    if (s && strcmp(s->settings->object->server.url, last->url) == 0)
        found = (struct finding){s, last->why};
    else if (last->is_alone && clock_mono_ns(&clock_system) - last->time_ns < ALONE_SHOWN_NS)
        found.why = last->why;
    pthread_mutex_unlock(&mutex);
    return found;
}

static struct finding find(const struct destination_rules *rules, const struct routing *r,
                           bool is_kube)
{
    map_for_each (it, &r->servers) {
        const struct live_server *s = it->value;
        const struct model_server *server = &s->settings->object->server;
        struct ip ip;

        if (model_id_is_kube(slice_str(s->key)) != is_kube ||
            ip_parse(slice_str(server->host), &ip) < 0)
            continue;
        const char *why = judge(rules, s->backend->id, server, ip, false);
        if (why)
            return (struct finding){s, why};
    }
    return find_last(r, is_kube ? &last_kube : &last_stored);
}

char *refusals_warning(const struct destination_rules *rules, const struct routing *r)
{
    const struct finding found = find(rules, r, false);

    if (found.server)
        return xasprintf("the server %s at %s is refused: %s", found.server->key,
                         found.server->settings->object->server.authority, found.why);
    return found.why ? xasprintf("a middleware's server is refused: %s", found.why) : NULL;
}

const char *refusals_of_kubernetes(const struct destination_rules *rules, const struct routing *r,
                                   const char **ret_name)
{
    const struct finding found = find(rules, r, true);

    *ret_name = found.server ? found.server->key : KUBE_ALONE_NAME;
    return found.why;
}
