/* A client's stream: its requests in their order, the ids of its watchers, and its progress. */
#include "etcd/proxy/fanout_internal.h"

/* Feeds answer one after the other, and a write between them spoils the round. A member may leave a
 * request for progress unanswered, too. */
#define PROGRESS_RETRIES 3

/* Upstream's text; clients match it. */
#define REASON_DUPLICATE_ID "mvcc: duplicate watch ID provided on the WatchStream"
#define REASON_TOO_MANY     "etcd grpc-proxy: too many different watches"

struct request {
    struct list node;
    Etcdserverpb__WatchRequest__RequestUnionCase kind;
    struct fanout_watcher *create;
    int64_t cancel;
};

struct fanout *fanout_new(const struct fanout_conf *conf)
{
    struct fanout *o = xcalloc(1, sizeof *o);

    o->conf = *conf;
    map_init(&o->shared, conf->seed);
    return o;
}

void fanout_free(struct fanout *o)
{
    if (!o)
        return;
    assert(o->counts.watchers == 0 && o->counts.feeds == 0);
    map_deinit(&o->shared);
    free(o);
}

const struct fanout_counts *fanout_counts(const struct fanout *o)
{
    return &o->counts;
}

/* --- watchers --- */

static struct fanout_watcher *find(const struct fanout_stream *s, int64_t id)
{
    return map_get(&s->watchers, slice_of(&id, sizeof id));
}

static uint8_t *append(uint8_t *at, const uint8_t *p, size_t n)
{
    return n ? mempcpy(at, p, n) : at;
}

static struct fanout_watcher *watcher_new(struct fanout_stream *s,
                                          const Etcdserverpb__WatchCreateRequest *q)
{
    struct fanout_watcher *w = xmalloc(sizeof *w);
    struct topic *t = xmalloc(sizeof *t + s->credentials.n + q->key.len + q->range_end.len);

    *t = (struct topic){(uint32_t)s->credentials.n, (uint32_t)q->key.len,
                        (uint32_t)q->range_end.len, q->prev_kv != 0};
    for (size_t i = 0; i < q->n_filters; i++) {
        t->no_put |= q->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
        t->no_delete |= q->filters[i] == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    }
    uint8_t *at = append(t->bytes, s->credentials.p, s->credentials.n);
    append(append(at, q->key.data, q->key.len), q->range_end.data, q->range_end.len);
    *w = (struct fanout_watcher){.stream = s,
                                 .topic = t,
                                 .id = q->watch_id,
                                 .next = q->start_revision,
                                 .notify = q->progress_notify,
                                 .fragment = q->fragment};
    list_init(&w->node);
    s->bytes += sizeof *w + topic_bytes(t).n;
    return w;
}

static void watcher_release(struct fanout_watcher *w)
{
    struct fanout_stream *s = w->stream;

    feed_leave(w);
    if (w->owes_progress)
        s->owed = 0;
    s->of->counts.watchers -= w->created;
    s->bytes -= sizeof *w + topic_bytes(w->topic).n;
    free(w->topic);
    free(w);
}

void watcher_drop(struct fanout_watcher *w)
{
    if (w->created)
        map_remove(&w->stream->watchers, slice_of(&w->id, sizeof w->id));
    watcher_release(w);
}

void stream_send(struct fanout_watcher *w, Etcdserverpb__WatchResponse *m)
{
    struct fanout_stream *s = w->stream;

    m->watch_id = w->created ? w->id : NO_WATCH_ID;
    s->told = MAX(s->told, m->header->revision);
    s->of->conf.ops->send(s->client, m);
}

/* An answer that no member has given: the watcher is refused or cancelled, and freed. */
static void dismiss(struct fanout_watcher *w, const char *reason)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;

    header.revision = w->stream->told;
    m.header = &header;
    m.created = !w->created;
    m.canceled = true;
    m.cancel_reason = (char *)(uintptr_t)reason;
    stream_send(w, &m);
    watcher_drop(w);
}

void stream_created(struct fanout_stream *s, const Etcdserverpb__WatchResponse *answer)
{
    struct fanout_watcher *w = take_ptr(&s->creating);
    Etcdserverpb__WatchResponse m = *answer;

    if (m.canceled) {
        stream_send(w, &m);
        watcher_drop(w);
        return;
    }
    if (!w->id) {
        while (find(s, s->next_id))
            s->next_id++;
        w->id = s->next_id++;
    }
    w->created = true;
    w->next = w->next ?: m.header->revision + 1;
    map_put(&s->watchers, slice_of(&w->id, sizeof w->id), w);
    s->of->counts.watchers++;
    s->owed = 0; /* the others' answers say nothing of this one */
    stream_send(w, &m);
}

/* --- progress --- */

static void ask_progress(struct fanout_stream *s)
{
    s->owed = map_count(&s->watchers);
    s->reached = INT64_MAX;
    map_for_each (it, &s->watchers) {
        struct fanout_watcher *w = it->value;
        w->owes_progress = true;
        feed_ask_progress(w);
    }
}

/* Clients resume from what they are told here, so it is never below what they have got. */
void watcher_progressed(struct fanout_watcher *w, const Etcdserverpb__ResponseHeader *h)
{
    struct fanout_stream *s = w->stream;
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header = *h;

    if (!s->owed || !w->owes_progress || h->revision + 1 < w->next) /* or it begins later */
        return;
    w->owes_progress = false;
    s->reached = MIN(s->reached, h->revision);
    if (--s->owed)
        return;
    if (s->reached >= s->told) {
        s->told = header.revision = s->reached;
        m.header = &header;
        m.watch_id = NO_WATCH_ID;
        s->of->conf.ops->send(s->client, &m);
    } else if (s->retries) {
        s->retries--;
        ask_progress(s);
    }
}

/* --- requests --- */

static void serve(struct fanout_stream *s, const struct request *q)
{
    struct fanout_watcher *w = q->create;

    if (q->kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST) {
        s->retries = PROGRESS_RETRIES;
        ask_progress(s);
    } else if (q->kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST) {
        if (find(s, q->cancel))
            dismiss(find(s, q->cancel), "");
    } else if (w && w->id && find(s, w->id)) {
        dismiss(w, REASON_DUPLICATE_ID);
    } else if (w && s->of->counts.feeds >= FANOUT_FEEDS_MAX) {
        dismiss(w, REASON_TOO_MANY);
    } else if (w) {
        s->creating = w;
        feed_begin(w);
    }
}

void stream_go_on(struct fanout_stream *s)
{
    while (!s->creating && !list_empty(&s->waiting)) {
        cleanup_free struct request *q = list_first(&s->waiting, struct request, node);
        list_del(&q->node);
        s->bytes -= sizeof *q;
        serve(s, q);
    }
}

void fanout_stream_request(struct fanout_stream *s, const Etcdserverpb__WatchRequest *m)
{
    struct request *q = xcalloc(1, sizeof *q);

    q->kind = m->request_union_case;
    if (q->kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST)
        q->create = watcher_new(s, m->create_request);
    else if (q->kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST)
        q->cancel = m->cancel_request->watch_id;
    list_add_tail(&s->waiting, &q->node);
    s->bytes += sizeof *q;
    if (s->bytes > FANOUT_STREAM_BYTES)
        stream_end(s, GRPC_RESOURCE_EXHAUSTED, "etcd grpc-proxy: too many watches on one stream");
    else
        stream_go_on(s);
}

void fanout_stream_writable(struct fanout_stream *s)
{
    while (!list_empty(&s->parked)) {
        if (s->of->counts.feeds >= FANOUT_FEEDS_MAX) {
            stream_end(s, GRPC_UNAVAILABLE, REASON_TOO_MANY);
            return;
        }
        feed_begin(list_first(&s->parked, struct fanout_watcher, node));
    }
}

/* --- the stream --- */

struct fanout_stream *fanout_stream_new(struct fanout *o, struct slice credentials, void *client)
{
    struct fanout_stream *s = xcalloc(1, sizeof *s + credentials.n);

    s->of = o;
    s->client = client;
    append((uint8_t *)(s + 1), credentials.p, credentials.n);
    s->credentials = slice_of(s + 1, credentials.n);
    map_init(&s->watchers, o->conf.seed);
    list_init(&s->waiting);
    list_init(&s->parked);
    return s;
}

void fanout_stream_free(struct fanout_stream *s)
{
    if (!s)
        return;
    map_for_each (it, &s->watchers)
        watcher_release(it->value);
    map_deinit(&s->watchers);
    if (s->creating)
        watcher_release(s->creating);
    list_for_each (it, &s->waiting) {
        struct request *q = container_of(it, struct request, node);
        if (q->create)
            watcher_release(q->create);
        free(q);
    }
    free(s);
}

void stream_end(struct fanout_stream *s, int status, const char *text)
{
    const struct fanout_ops *ops = s->of->conf.ops;
    void *client = s->client;

    fanout_stream_free(s);
    ops->end(client, status, text);
}
