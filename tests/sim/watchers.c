/* Clients that watch all keys: each revision reaches them once, in order, and alike from every
 * member. As client libraries do, they go on at another member behind what they have seen. */
#include "life.h"

#include "base/map.h"
#include "etcd/api/fake_etcd.h"

#define LOOK_NS       (70 * NS_PER_MS)
#define STARVED_LOOKS 30 /* a member that runs needs one or two to tell what it has */

static void begin_call(struct life *l, struct watcher *w, struct node *n)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest r = ETCDSERVERPB__WATCH_REQUEST__INIT;
    uint8_t all[1] = {0};

    stream_open(&w->stream, n, watch_methods, "/etcdserverpb.Watch/Watch");
    w->starved = 0;
    w->ends_at = l->now + between(l, 100, 10000) * NS_PER_MS;
    create.key = create.range_end = (ProtobufCBinaryData){1, all};
    create.start_revision = w->seen + 1;
    r.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    r.create_request = &create;
    stream_send(&w->stream, &r.base);
}

static uint32_t sum_of(const Mvccpb__Event *e)
{
    static const uint64_t seed[2] = {1, 2};

    return (uint32_t)(siphash13(seed, slice_of(e->kv->key.data, e->kv->key.len)) +
                      3 * siphash13(seed, slice_of(e->kv->value.data, e->kv->value.len)) +
                      e->type) |
           1;
}

/* All events of the next revision. How many they are. */
static size_t check_revision(struct life *l, struct watcher *w, Mvccpb__Event *const *events,
                             size_t n)
{
    int64_t rev = events[0]->kv->mod_revision;
    uint32_t sum = 0;
    size_t i = 0;

    if (rev != w->seen + 1)
        life_fail(l, "a watcher at %s got revision %" PRId64 " behind %" PRId64,
                  w->stream.node->name, rev, w->seen);
    for (; i < n && events[i]->kv->mod_revision == rev; i++)
        sum = 5 * sum + sum_of(events[i]);
    w->seen = rev;
    w->starved = 0;
    l->events_seen =
        grown(l->events_seen, &l->events_seen_cap, (size_t)rev, sizeof *l->events_seen);
    uint32_t *known = &l->events_seen[rev];
    if (*known && *known != (sum | 1))
        life_fail(l, "a watcher at %s was told something else of revision %" PRId64,
                  w->stream.node->name, rev);
    *known = sum | 1;
    l->counts->watched++;
    return i;
}

static void hear(struct life *l, struct watcher *w)
{
    const Etcdserverpb__WatchResponse *r;

    while ((r = (const Etcdserverpb__WatchResponse *)fake_next(
                w->stream.call, &etcdserverpb__watch_response__descriptor))) {
        for (size_t i = 0; i < r->n_events;)
            i += check_revision(l, w, r->events + i, r->n_events - i);
        if (r->compact_revision > w->seen + 1)
            w->seen = r->compact_revision - 1; /* gone for good */
        if (r->canceled)
            w->ends_at = 0;
    }
    if (box_backend_is_busy(w->stream.node->box) || box_pool_is_stalled(w->stream.node->box))
        w->starved = 0;
    if (w->seen < mvcc_revision(w->stream.node->server->mvcc) && ++w->starved > STARVED_LOOKS)
        life_fail(l, "a watcher at %s hears nothing behind revision %" PRId64, w->stream.node->name,
                  w->seen);
    fake_set_queued(w->stream.call, 0);
}

static void on_look(struct life *l, struct event *e)
{
    struct watcher *w = &l->watchers[e->a];
    struct node *n = node_any(l);

    if (stream_lives(&w->stream) && node_runs(w->stream.node)) {
        disk_use(w->stream.node->disk);
        hear(l, w);
        disk_use(NULL);
    }
    if (!stream_lives(&w->stream) || !w->ends_at || (!l->quiet && l->now > w->ends_at))
        stream_close(&w->stream);
    if (!w->stream.call && n)
        begin_call(l, w, n);
    event_add(l, l->now + LOOK_NS, on_look, NULL)->a = e->a;
}

void watchers_start(struct life *l)
{
    /* These clients do not log in. */
    size_t n = l->weather.users ? 0 : rng_below(&l->rng, ARRAY_LEN(l->watchers) + 1);

    for (size_t i = 0; i < n; i++) {
        l->watchers[i].seen = 1; /* a new store's revision, which nothing happened at */
        event_add(l, l->now + between(l, 0, 3000) * NS_PER_MS, on_look, NULL)->a = i;
    }
}

void watchers_check(struct life *l)
{
    for (size_t i = 0; i < ARRAY_LEN(l->watchers); i++) {
        const struct watcher *w = &l->watchers[i];
        if (!stream_lives(&w->stream) || !node_in(w->stream.node, life_cluster(l)))
            continue;
        int64_t revision = mvcc_revision(w->stream.node->server->mvcc);
        if (w->seen != revision)
            life_fail(l, "a watcher at %s has seen revision %" PRId64 " of %" PRId64,
                      w->stream.node->name, w->seen, revision);
    }
}
