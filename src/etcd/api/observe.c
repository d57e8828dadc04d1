#include "etcd/api/observe.h"

#include "etcd/api/access.h"
#include "etcd/api/api.h"
#include "etcd/api/key_txn.h"
#include "wire/grpc/grpc_budget.h"

enum observe_state { OBSERVE_NONE, OBSERVE_LEADER, OBSERVE_SLOW };

struct observe {
    struct server *server;
    struct grpc_call *call;
    struct observe **owner;
    observe_send *send;
    struct shared_queue *queue;
    struct watch_user user;
    enum observe_state state;
    struct watch_local watch; /* stands in the hub while on_event is set */
    uint8_t *leader;          /* its key, in LEADER */
    int64_t seen_rev;         /* events up to it are accounted for */
    int64_t sent_rev;         /* mod_rev of what was sent last: not sent twice */
    struct page_wait pages;
    unsigned tries;
};

static void unwatch(struct observe *o)
{
    if (o->watch.on_event)
        watch_hub_remove_local(server_watches(o->server), &o->watch);
    o->watch = (struct watch_local){0};
    server_await_pages_cancel(&o->pages);
    free(take_ptr(&o->leader));
}

void observe_free(struct observe *o)
{
    if (!o)
        return;
    unwatch(o);
    watch_hub_remove_user(&o->user);
    shared_queue_release(o->queue);
    free(o);
}

static void fail(struct observe *o, int code)
{
    struct grpc_call *c = o->call;

    *o->owner = NULL;
    observe_free(o);
    grpc_call_fail(c, code);
}

static void on_user_deleted(struct watch_user *u)
{
    fail(container_of(u, struct observe, user), ERR_PERMISSION_DENIED);
}

static void look(struct observe *o);
static void on_event(struct watch_local *w, const struct mvcc_event *ev);

static void on_gap(struct watch_local *w)
{
    look(container_of(w, struct observe, watch));
}

static void watch(struct observe *o, enum observe_state state, struct slice key, struct slice end)
{
    o->state = state;
    o->watch = (struct watch_local){
        .key = {.key = key, .end = end}, .on_event = on_event, .on_gap = on_gap};
    watch_hub_add_local(server_watches(o->server), &o->watch);
}

static void watch_leader(struct observe *o, struct slice key)
{
    uint8_t *copy = xmalloc(key.n);

    memcpy(copy, key.p, key.n);
    unwatch(o);
    o->leader = copy;
    watch(o, OBSERVE_LEADER, slice_of(copy, key.n), SLICE_EMPTY);
}

/* False: the stream is full, and what is newest goes out once it has drained. */
static bool send_leader(struct observe *o, const struct mvcc_kv *kv, int64_t header_rev)
{
    if (kv->mod_rev == o->sent_rev)
        return true;
    const size_t queue_max = grpc_call_room(o->call) ? WATCH_QUEUE_MAX : GRPC_LOW_WATER;
    if (grpc_call_queued(o->call) > queue_max || grpc_call_crowded(o->call)) {
        unwatch(o);
        o->state = OBSERVE_SLOW;
        return false;
    }
    o->sent_rev = kv->mod_rev;
    o->send(o->call, kv, header_rev);
    return true;
}

static void on_event(struct watch_local *w, const struct mvcc_event *ev)
{
    struct observe *o = container_of(w, struct observe, watch);

    if (ev->kv.mod_rev <= o->seen_rev)
        return;
    if (!ev->is_delete) {
        if (send_leader(o, &ev->kv, ev->kv.mod_rev) && o->state == OBSERVE_NONE)
            watch_leader(o, ev->kv.key);
    } else if (o->state == OBSERVE_LEADER) {
        look(o);
    }
}

static void on_fetched(struct page_wait *w)
{
    look(container_of(w, struct observe, pages));
}

static void look(struct observe *o)
{
    struct mvcc *m = server_mvcc(o->server);
    struct mvcc_kv kv;

    unwatch(o);
    o->seen_rev = mvcc_revision(m);
    api_avoid_disk(o->server, &o->tries);
    int r = shared_queue_first(o->queue, &kv);
    mvcc_allow_all(m, true);
    o->pages.done = on_fetched;
    if (r == -EWOULDBLOCK && server_await_pages(o->server, &o->pages))
        return;
    o->tries = 0;
    if (r == ERR_KEY_NOT_FOUND)
        watch(o, OBSERVE_NONE, o->queue->keys.prefix, o->queue->keys.end);
    else if (r == 0 && send_leader(o, &kv, 0))
        watch_leader(o, kv.key);
    if (r < 0 && r != ERR_KEY_NOT_FOUND)
        fail(o, r);
}

void observe_start(struct server *s, struct grpc_call *c, struct slice name, observe_send *send,
                   struct observe **owner)
{
    struct observe *o = xcalloc(1, sizeof *o);

    o->server = s;
    o->call = c;
    o->owner = owner;
    o->send = send;
    o->queue = shared_queue_get(s, name);
    o->user.on_deleted = on_user_deleted;
    watch_hub_add_user(server_watches(s), &o->user, access_who(c).name);
    *owner = o;
    look(o);
}

void observe_writable(struct observe *o)
{
    if (o->state == OBSERVE_SLOW)
        look(o);
}
