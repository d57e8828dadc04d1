#include "etcd-client/follow_view.h"

static struct slice of(const ProtobufCBinaryData *d)
{
    return slice_of(d->data, d->len);
}

static int by_key(const void *a, const void *b)
{
    const struct follow_range *x = a, *y = b;

    return slice_cmp(x->key, y->key);
}

/* A key alone is the range up to the next possible key. */
static void add_range(struct view *v, const struct follow_range *r)
{
    struct view_range *last = v->n ? &v->ranges[v->n - 1] : NULL, *added = &v->ranges[v->n];
    struct buf end;

    buf_init(&end, SIZE_MAX);
    if (r->end.n)
        buf_append_slice(&end, r->end);
    else if (buf_append_slice(&end, r->key) == 0)
        buf_append_byte(&end, 0);
    if (last && slice_cmp(r->key, buf_slice(&last->end)) <= 0) {
        if (slice_cmp(buf_slice(&end), buf_slice(&last->end)) > 0) {
            buf_deinit(&last->end);
            last->end = end;
        } else {
            buf_deinit(&end);
        }
        return;
    }
    *added = (struct view_range){.end = end, .watch_id = -1};
    buf_init(&added->key, SIZE_MAX);
    buf_append_slice(&added->key, r->key);
    v->n++;
}

void view_init(struct view *v, const struct follow_range *ranges, size_t n)
{
    struct follow_range *sorted = xcalloc(n, sizeof *sorted);

    *v = (struct view){.ranges = xcalloc(n, sizeof *v->ranges)};
    memcpy(sorted, ranges, n * sizeof *sorted);
    qsort(sorted, n, sizeof *sorted, by_key);
    for (size_t i = 0; i < n; i++)
        add_range(v, &sorted[i]);
    free(sorted);
}

void view_deinit(struct view *v)
{
    for (size_t i = 0; i < v->n; i++) {
        buf_deinit(&v->ranges[i].key);
        buf_deinit(&v->ranges[i].end);
    }
    free(v->ranges);
    keys_deinit(&v->keys);
    keys_deinit(&v->fresh);
}

static void tell(void *ctx, struct slice key)
{
    struct view *v = ctx;

    v->changes++;
    v->changed(v->ctx, key);
}

void view_take_page(struct view *v, const Etcdserverpb__RangeResponse *r)
{
    for (size_t i = 0; i < r->n_kvs; i++)
        keys_put(&v->fresh, of(&r->kvs[i]->key), of(&r->kvs[i]->value), r->kvs[i]->create_revision,
                 r->kvs[i]->mod_revision);
}

void view_finish_read(struct view *v, int64_t revision, uint64_t cluster)
{
    keys_replace(&v->keys, &v->fresh, tell, v);
    v->revision = revision;
    v->cluster = cluster;
    for (size_t i = 0; i < v->n; i++)
        v->ranges[i].next = revision + 1;
}

bool view_knows(const struct view *v, const Etcdserverpb__ResponseHeader *h)
{
    return h && h->cluster_id == v->cluster && h->revision >= v->revision;
}

/* Watches are created in the order in which they were asked for. */
static struct view_range *find_range(struct view *v, const Etcdserverpb__WatchResponse *r)
{
    for (size_t i = 0; i < v->n; i++)
        if (v->ranges[i].watch_id == (r->created ? -1 : r->watch_id))
            return &v->ranges[i];
    return NULL;
}

static void take_event(struct view *v, const Mvccpb__Event *event)
{
    const Mvccpb__KeyValue *kv = event->kv;
    struct slice key = of(&kv->key);
    bool is_new =
        event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE
            ? keys_remove(&v->keys, key)
            : keys_put(&v->keys, key, of(&kv->value), kv->create_revision, kv->mod_revision);

    if (is_new)
        tell(v, key);
}

enum view_outcome view_advance(struct view *v, const Etcdserverpb__WatchResponse *r)
{
    struct view_range *range = find_range(v, r);

    if (!range)
        return VIEW_SAME;
    if (r->created)
        range->watch_id = r->watch_id;
    if (r->canceled)
        return r->compact_revision ? VIEW_STALE : VIEW_CANCELED;
    for (size_t i = 0; i < r->n_events; i++) {
        if (!r->events[i]->kv)
            continue;
        v->revision = MAX(v->revision, r->events[i]->kv->mod_revision);
        /* The rest of a revision may follow in a message of its own. */
        range->next = r->events[i]->kv->mod_revision + !r->fragment;
    }
    /* Progress: nothing up to there is still to come. */
    if (r->n_events == 0 && !r->created && r->header) {
        range->next = MAX(range->next, r->header->revision + 1);
        v->revision = MAX(v->revision, r->header->revision);
    }
    return r->n_events ? VIEW_CHANGED : VIEW_SAME;
}

enum view_outcome view_take_watch(struct view *v, const Etcdserverpb__WatchResponse *r)
{
    const uint64_t before = v->changes;
    const enum view_outcome outcome = view_advance(v, r);

    if (outcome != VIEW_CHANGED)
        return outcome;
    for (size_t i = 0; i < r->n_events; i++)
        if (r->events[i]->kv)
            take_event(v, r->events[i]);
    return v->changes > before ? VIEW_CHANGED : VIEW_SAME;
}
