#include "etcd/watch/watch_hub_impl.h"

#include "wire/grpc/grpc_text.h"
#include "wire/limits.h"
#include "base/oom.h"

/* --- life cycle --- */

struct watch_hub *watch_hub_new(const struct watch_hub_conf *c)
{
    struct watch_hub *h = xcalloc(1, sizeof *h);

    assert(c->mvcc && c->progress_interval_ns > 0 && c->fragment_bytes > 0);
    h->conf = *c;
    h->index = watch_index_new(c->seed);
    h->local_index = watch_index_new(c->seed);
    list_init(&h->locals);
    list_init(&h->users);
    h->herd_index = watch_index_new(c->seed);
    map_init(&h->ids, c->seed);
    map_init(&h->queues, c->seed);
    list_init(&h->feed);
    list_init(&h->blocked);
    list_init(&h->fetching);
    list_init(&h->notify);
    list_init(&h->ended);
    h->frees_left = WATCH_STEP_FREES;
    h->notify_next_ns = UINT64_MAX;
    list_init(&h->cache.chunks);
    rng_seed(&h->rng, c->seed[0] ^ c->seed[1]);
    buf_init(&h->plain, LIMIT_RESPONSE_BYTES);
    buf_init(&h->full, LIMIT_RESPONSE_BYTES);
    return h;
}

struct map *watch_hub_queues(struct watch_hub *h)
{
    return &h->queues;
}

void watch_hub_free(struct watch_hub *h)
{
    if (!h)
        return;
    h->frees_left = SIZE_MAX;
    watch_free_ended(h);
    assert(h->nstreams == 0 && h->nwatchers == 0); /* calls end before the hub */
    watch_index_free(h->index);
    watch_index_free(h->local_index);
    watch_index_free(h->herd_index);
    map_deinit(&h->ids);
    map_deinit(&h->queues);
    buf_deinit(&h->plain);
    buf_deinit(&h->full);
    watch_cache_clear(h);
    free(h->hits.v);
    free(h->touched.v);
    free(h->touched_streams.v);
    free(h->outbox.parts.v);
    free(h->local_hits.v);
    free(h->gathered.v);
    free(h->parts.v);
    free(h->overflowed.v);
    free(h->herd.v);
    free(h);
}

void watch_hub_stats(const struct watch_hub *h, struct watch_hub_stats *ret)
{
    *ret = (struct watch_hub_stats){
        .watchers = h->nwatchers,
        .streams = h->nstreams,
        .slow_watchers = h->nbehind,
        .held_watchers = h->nheld,
        .pending_events = h->hits.n,
        .events = h->events,
    };
}

/* --- watchers --- */

void watcher_release_id(struct watcher *w)
{
    if (!(w->flags & WATCHER_CANCELED))
        map_remove(&w->stream->hub->ids, slice_of(&w->stream, sizeof w->stream + sizeof w->id));
    w->flags |= WATCHER_CANCELED;
}

void watcher_free(struct watcher *w)
{
    struct watch_stream *s = w->stream;
    struct watch_hub *h = s->hub;

    if (s->response.w == w)
        watch_response_clear(s);
    h->nheld -= (w->flags & WATCHER_HELD) != 0;
    if (w->flags & WATCHER_BEHIND)
        h->nbehind--;
    else
        watch_index_remove(h->index, &w->key);
    if (w->flags & WATCHER_FUTURE)
        s->nfuture--;
    if ((w->flags & WATCH_NOTIFY) && --s->nnotify == 0)
        list_del(&s->notify_link);
    if (w->touch)
        h->touched.v[w->touch - 1].w = NULL;
    list_del(&w->link);
    if (list_empty(&s->behind))
        list_del(&s->feed_link);
    watcher_release_id(w);
    s->count--;
    s->key_bytes -= w->key.key.n + w->key.end.n;
    h->nwatchers--;
    free(w);
}

static void clear_future(struct watcher *w)
{
    if (!(w->flags & WATCHER_FUTURE))
        return;
    w->flags &= ~(uint32_t)WATCHER_FUTURE;
    w->stream->nfuture--;
}

void watcher_set_behind(struct watcher *w, int64_t next_rev)
{
    struct watch_stream *s = w->stream;
    struct watch_hub *h = s->hub;

    assert(!(w->flags & WATCHER_BEHIND) && s->call);
    watch_index_remove(h->index, &w->key);
    clear_future(w);
    w->flags |= WATCHER_BEHIND;
    w->next_rev = next_rev;
    h->nbehind++;
    list_del(&w->link);
    if (list_empty(&s->behind))
        list_add_tail(s->blocked ? &h->blocked : &h->feed, &s->feed_link);
    list_add_tail(&s->behind, &w->link);
}

void watcher_set_held(struct watcher *w)
{
    assert(w->flags & WATCHER_BEHIND);
    w->stream->hub->nheld += !(w->flags & WATCHER_HELD);
    w->flags |= WATCHER_HELD;
}

void watcher_set_synced(struct watcher *w, int64_t next_rev)
{
    struct watch_stream *s = w->stream;

    assert(w->flags & WATCHER_BEHIND);
    s->hub->nheld -= (w->flags & WATCHER_HELD) != 0;
    w->flags &= ~(uint32_t)(WATCHER_BEHIND | WATCHER_HELD);
    w->next_rev = next_rev;
    s->hub->nbehind--;
    list_del(&w->link);
    list_add_tail(&s->synced, &w->link);
    if (list_empty(&s->behind))
        list_del(&s->feed_link);
    watch_index_add(s->hub->index, &w->key);
}

bool watcher_reached(struct watcher *w, int64_t rev)
{
    if (w->flags & WATCHER_BEHIND)
        return false;
    if (w->next_rev <= rev)
        clear_future(w);
    return !(w->flags & WATCHER_FUTURE);
}

bool watcher_awaits_expansion(const struct watcher *w)
{
    struct mvcc *m = w->stream->hub->conf.mvcc;

    return w->next_rev <= mvcc_expanding(m) && mvcc_events_are_due(m, w->key.key, w->key.end);
}

bool watcher_wants(const struct watcher *w, const struct mvcc_event *ev)
{
    return !(w->flags & (ev->is_delete ? WATCH_NO_DELETE : WATCH_NO_PUT));
}

void watcher_count_events(struct watcher *w, size_t n)
{
    w->stream->hub->events += n;
    w->flags &= ~(uint32_t)WATCHER_NOTIFY_DUE;
    clear_future(w);
}

/* --- sending --- */

bool watch_stream_slow(const struct watch_stream *s)
{
    const struct watch_outbox *o = &s->hub->outbox;

    return grpc_call_queued(s->call) + (o->s == s ? o->bytes : 0) > WATCH_QUEUE_MAX ||
           grpc_call_crowded(s->call);
}

size_t watch_stream_room(const struct watch_stream *s)
{
    const struct watch_outbox *o = &s->hub->outbox;

    if (s->hub->assembling == s)
        return SIZE_MAX;
    if (s->response.state != RESPONSE_SENDING && watch_stream_slow(s))
        return 0;
    const size_t room = grpc_call_room(s->call);
    return room - MIN(room, o->s == s ? o->bytes : 0);
}

void watch_stream_block(struct watch_stream *s, size_t bytes)
{
    if (s->blocked)
        return;
    s->blocked = true;
    grpc_call_await_room(s->call, bytes);
    if (!list_empty(&s->behind)) {
        list_del(&s->feed_link);
        list_add_tail(&s->hub->blocked, &s->feed_link);
    }
}

void watch_stream_fail(struct watch_stream *s, int code)
{
    struct grpc_call *c = s->call;

    watch_stream_free(s);
    if (code == ERR_COMPACTED) /* Clients then watch again, and hear of it in the usual way. */
        grpc_call_finish(c, GRPC_UNAVAILABLE, "a revision was compacted while it was being sent");
    else
        grpc_call_fail(c, code);
}

void watch_header(const struct watch_hub *h, int64_t rev, struct wire_header *ret)
{
    Etcdserverpb__ResponseHeader now = ETCDSERVERPB__RESPONSE_HEADER__INIT;

    if (h->conf.header)
        h->conf.header(h->conf.header_ctx, &now);
    wire_header_set(ret, now.cluster_id, now.member_id, rev, now.raft_term);
}

/* --- the outbox --- */

void watch_outbox_send(struct watch_hub *h)
{
    struct watch_outbox *o = &h->outbox;
    struct watch_stream *s = take_ptr(&o->s);

    /* A failure is the connection's end, which on_cancel tells. */
    if (s && o->messages)
        grpc_call_send_framed(s->call, o->parts.v, o->parts.n, o->messages);
    h->sent_bytes += o->bytes;
    o->parts.n = o->messages = o->bytes = o->head_bytes = 0;
}

/* The outbox, ready for one more message to s. */
static struct watch_outbox *outbox_for(struct watch_stream *s)
{
    struct watch_outbox *o = &s->hub->outbox;

    if (o->s != s || o->bytes >= WATCH_OUTBOX_BYTES ||
        o->head_bytes + GRPC_FRAME_HEAD + WATCH_HEAD_MAX > WATCH_OUTBOX_HEADS)
        watch_outbox_send(s->hub);
    o->s = s;
    return o;
}

void watch_send_head(struct watch_stream *s, int64_t header_rev, struct watch_wire_head *head)
{
    struct wire_header header;
    uint8_t bytes[WATCH_HEAD_MAX];

    assert(!s->hub->outbox.s); /* what it holds comes first */
    watch_header(s->hub, header_rev, &header);
    head->header = &header;
    struct slice part = slice_of(bytes, watch_wire_head_put(bytes, head));
    if (!s->response.begun) {
        grpc_call_send_parts(s->call, &part, 1);
        return;
    }
    uint8_t frame[GRPC_FRAME_HEAD];
    grpc_frame_head(frame, part.n);
    if (buf_append(&s->deferred, frame, sizeof frame) < 0 ||
        buf_append_slice(&s->deferred, part) < 0)
        out_of_memory();
    s->ndeferred++;
}

/* Neighbours in memory become one part: a watcher of a whole write gets two parts. */
static void add_part(struct watch_outbox *o, struct slice part)
{
    struct slice *last = &o->parts.v[o->parts.n - 1];

    if (last->p + last->n == part.p)
        last->n += part.n;
    else
        *vec_push(&o->parts) = part;
}

static void send_events(struct watcher *w, struct watch_wire_head *head, const struct slice *parts,
                        size_t n)
{
    struct watch_outbox *o = outbox_for(w->stream);
    uint8_t *bytes = o->heads + o->head_bytes;
    size_t head_bytes = watch_wire_head_put(bytes + GRPC_FRAME_HEAD, head);
    size_t size = head_bytes;

    for (size_t i = 0; i < n; i++)
        size += parts[i].n;
    grpc_frame_head(bytes, size);
    *vec_push(&o->parts) = slice_of(bytes, GRPC_FRAME_HEAD + head_bytes);
    for (size_t i = 0; i < n; i++)
        add_part(o, parts[i]);
    o->messages++;
    o->head_bytes += GRPC_FRAME_HEAD + head_bytes;
    o->bytes += GRPC_FRAME_HEAD + size;
}

/* As upstream's sendFragments: a message takes events while it stays below the bound, at least one;
 * all but the last say that more comes. */
static void send_fragments(struct watcher *w, struct watch_wire_head *head, struct slice *parts,
                           size_t n)
{
    uint8_t bytes[WATCH_HEAD_MAX];
    size_t max = w->stream->hub->conf.fragment_bytes;

    head->fragment = true;
    size_t head_bytes = watch_wire_head_put(bytes, head);
    for (size_t done = 0; done < n;) {
        size_t take = 1, size = head_bytes + parts[done].n;
        while (done + take < n && size + parts[done + take].n < max)
            size += parts[done + take++].n;
        head->fragment = done + take < n;
        send_events(w, head, parts + done, take);
        done += take;
    }
}

void watch_deliver(struct watcher *w, const struct wire_header *header, struct slice *parts,
                   size_t n)
{
    struct watch_wire_head head = {.header = header, .watch_id = w->id};

    watcher_count_events(w, n);
    if (w->flags & WATCH_FRAGMENT)
        send_fragments(w, &head, parts, n);
    else
        send_events(w, &head, parts, n);
}

/* --- local watchers --- */

void watch_hub_add_user(struct watch_hub *h, struct watch_user *u, struct slice name)
{
    if (!name.n || u->name)
        return;
    u->name = memcpy(xmalloc(name.n), name.p, name.n);
    u->name_bytes = name.n;
    list_add_tail(&h->users, &u->link);
}

void watch_hub_remove_user(struct watch_user *u)
{
    if (!u->name)
        return;
    list_del(&u->link);
    free(take_ptr(&u->name));
}

void watch_hub_check_users(struct watch_hub *h, bool (*exists)(const void *ctx, struct slice name),
                           const void *ctx)
{
    struct list unchecked = LIST_INIT(unchecked);

    list_splice_tail(&unchecked, &h->users);
    while (!list_empty(&unchecked)) {
        struct watch_user *u = list_first(&unchecked, struct watch_user, link);
        list_del(&u->link);
        list_add_tail(&h->users, &u->link);
        if (!exists(ctx, slice_of(u->name, u->name_bytes)))
            u->on_deleted(u);
    }
}

void watch_hub_add_local(struct watch_hub *h, struct watch_local *w)
{
    watch_index_add(h->local_index, &w->key);
    list_add_tail(&h->locals, &w->link);
}

void watch_hub_remove_local(struct watch_hub *h, struct watch_local *w)
{
    watch_index_remove(h->local_index, &w->key);
    list_del(&w->link);
    for (size_t i = 0; i < h->local_hits.n; i++) {
        if (h->local_hits.v[i].w == w)
            h->local_hits.v[i].w = NULL;
    }
}
