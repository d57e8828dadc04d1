/* A watch at a member: whom its answers go to, and when its watchers move to another. */
#include "etcd/proxy/fanout_internal.h"

#define EVENT_HEAD 8 /* bytes before an event in its message, at most */

static struct fanout_watcher *first_watcher(const struct fanout_feed *f)
{
    return list_first(&f->watchers, struct fanout_watcher, node);
}

static void join(struct fanout_feed *f, struct fanout_watcher *w)
{
    list_del(&w->node);
    list_add_tail(&f->watchers, &w->node);
    w->feed = f;
}

static void unshare(struct fanout_feed *f)
{
    if (f->shared)
        map_remove(&f->of->shared, topic_bytes(f->topic));
    f->shared = false;
}

static void close_if_unused(struct fanout_feed *f)
{
    if (f->busy || !list_empty(&f->watchers))
        return;
    unshare(f);
    f->of->counts.feeds--;
    f->of->conf.ops->close(f->upstream);
    free(f->topic);
    free(f);
}

void feed_begin(struct fanout_watcher *w)
{
    struct fanout_feed *f = xcalloc(1, sizeof *f);
    struct slice topic = topic_bytes(w->topic);

    f->of = w->stream->of;
    f->topic = memcpy(xmalloc(topic.n), topic.p, topic.n);
    list_init(&f->watchers);
    join(f, w);
    f->of->counts.feeds++;
    f->upstream = f->of->conf.ops->open(f->of->conf.ctx, f);
}

void feed_leave(struct fanout_watcher *w)
{
    struct fanout_feed *f = take_ptr(&w->feed);

    list_del(&w->node);
    if (f)
        close_if_unused(f);
}

void feed_ask_progress(struct fanout_watcher *w)
{
    if (w->feed && w->feed->created)
        w->feed->of->conf.ops->ask_progress(w->feed->upstream);
}

struct slice fanout_feed_request(struct fanout_feed *f, Etcdserverpb__WatchCreateRequest *ret)
{
    struct topic *t = f->topic;

    unshare(f); /* it may have to catch up now */
    f->created = false;
    f->next = INT64_MAX;
    list_for_each (it, &f->watchers)
        f->next = MIN(f->next, container_of(it, struct fanout_watcher, node)->next);
    etcdserverpb__watch_create_request__init(ret);
    ret->key = (ProtobufCBinaryData){t->key_n, t->bytes + t->credentials_n};
    ret->range_end = (ProtobufCBinaryData){t->end_n, ret->key.data + t->key_n};
    ret->start_revision = f->next;
    ret->prev_kv = t->prev_kv;
    ret->progress_notify = true; /* or a quiet range would resume behind the last compaction */
    ret->filters = f->filters;
    if (t->no_put)
        f->filters[ret->n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT;
    if (t->no_delete)
        f->filters[ret->n_filters++] = ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE;
    return slice_of(t->bytes, t->credentials_n);
}

/* --- answers --- */

static int64_t revision_of(const Mvccpb__Event *event)
{
    return event->kv->mod_revision;
}

static void send_events(struct fanout_watcher *w, Etcdserverpb__WatchResponse m)
{
    size_t max = w->stream->of->conf.fragment_bytes;

    for (size_t left = m.n_events; left; left -= m.n_events, m.events += m.n_events) {
        size_t bytes = 0;
        for (m.n_events = w->fragment ? 0 : left; m.n_events < left; m.n_events++) {
            bytes += EVENT_HEAD + mvccpb__event__get_packed_size(m.events[m.n_events]);
            if (bytes > max && m.n_events)
                break;
        }
        m.fragment = m.n_events < left;
        stream_send(w, &m);
    }
}

/* The events of one revision are never in two messages, as feeds do not ask for fragments. */
static void give_events(struct fanout_watcher *w, Etcdserverpb__WatchResponse m)
{
    struct fanout_stream *s = w->stream;

    for (; m.n_events && revision_of(m.events[0]) < w->next; m.n_events--)
        m.events++;
    if (!m.n_events)
        return;
    if (s->of->conf.ops->is_slow(s->client)) {
        w->next = revision_of(m.events[0]);
        feed_leave(w);
        list_add_tail(&s->parked, &w->node);
        return;
    }
    w->next = revision_of(m.events[m.n_events - 1]) + 1;
    send_events(w, m);
}

static void give_notice(struct fanout_watcher *w, Etcdserverpb__WatchResponse m)
{
    if (m.header->revision + 1 < w->next)
        return;
    w->next = m.header->revision + 1;
    if (w->notify && !w->stream->of->conf.ops->is_slow(w->stream->client))
        stream_send(w, &m);
}

/* After a compaction, those go on who need nothing of what is gone. */
static void give_end(struct fanout_watcher *w, Etcdserverpb__WatchResponse m)
{
    if (m.compact_revision > w->feed->next && w->next >= m.compact_revision) {
        feed_begin(w);
        return;
    }
    stream_send(w, &m);
    watcher_drop(w);
}

static void give(struct fanout_feed *f, const Etcdserverpb__WatchResponse *m)
{
    list_for_each (it, &f->watchers) {
        struct fanout_watcher *w = container_of(it, struct fanout_watcher, node);
        if (m->canceled)
            give_end(w, *m);
        else if (m->n_events)
            give_events(w, *m);
        else if (m->watch_id == NO_WATCH_ID) /* moves nobody on: 3.4 sends it ahead of events */
            watcher_progressed(w, m->header);
        else
            give_notice(w, *m);
    }
    if (m->n_events)
        f->next = MAX(f->next, revision_of(m->events[m->n_events - 1]) + 1);
    else if (!m->canceled && m->watch_id != NO_WATCH_ID)
        f->next = MAX(f->next, m->header->revision + 1);
}

/* Others move only to a feed that is in the present: one that catches up would delay them, and one
 * that begins in the future has nothing for them. */
static void share(struct fanout_feed *f, int64_t now)
{
    struct fanout_feed *other = map_get(&f->of->shared, topic_bytes(f->topic));

    if (!other && f->next > f->begun && f->next <= now + 1) {
        map_put(&f->of->shared, topic_bytes(f->topic), f);
        f->shared = true;
    }
    while (other && other->next <= f->next && !list_empty(&f->watchers)) {
        struct fanout_watcher *w = first_watcher(f);
        join(other, w);
        if (w->owes_progress && w->stream->owed)
            feed_ask_progress(w);
    }
}

static bool is_revision(int64_t revision)
{
    return revision >= 0 && revision < INT64_MAX;
}

static bool makes_sense(const struct fanout_feed *f, const Etcdserverpb__WatchResponse *m)
{
    for (size_t i = 0; i < m->n_events; i++)
        if (!m->events[i]->kv || !is_revision(revision_of(m->events[i])))
            return false;
    return m->header && is_revision(m->header->revision) && !m->created == f->created;
}

void fanout_feed_answer(struct fanout_feed *f, const Etcdserverpb__WatchResponse *m)
{
    struct fanout_stream *asker = first_watcher(f)->created ? NULL : first_watcher(f)->stream;

    if (!makes_sense(f, m)) {
        fanout_feed_fail(f, GRPC_INTERNAL, "etcd grpc-proxy: a member's answer makes no sense");
        return;
    }
    if (m->created && m->canceled && !asker) { /* a token has ended: clients know what to do */
        fanout_feed_fail(f, GRPC_UNAVAILABLE, m->cancel_reason);
        return;
    }
    f->busy = true;
    if (m->created) {
        f->created = true;
        f->begun = m->header->revision;
        f->next = f->next ?: f->begun + 1;
    }
    if (asker)
        stream_created(asker, m);
    else if (!m->created)
        give(f, m);
    if (!f->shared && !m->canceled)
        share(f, m->header->revision);
    f->busy = false;
    close_if_unused(f);
    if (asker)
        stream_go_on(asker);
}

void fanout_feed_fail(struct fanout_feed *f, int status, const char *text)
{
    f->busy = true;
    while (!list_empty(&f->watchers))
        stream_end(first_watcher(f)->stream, status, text);
    f->busy = false;
    close_if_unused(f);
}
