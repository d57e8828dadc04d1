/*
 * ?wait=true. A watch is either up to date, and is sent each small event as it is applied; or it is
 * behind, and reads the history as its client takes what was sent. So nothing is queued for it.
 * One that the history has left behind ends.
 */
#include "etcd/api/v2/call.h"

#include "etcd/v2/answer.h"

#define PROMPT_BYTES_MAX (16u * 1024) /* of an event that is copied for each watch at once */

/* The watches of one key. */
struct watched {
    struct list watches;
    size_t key_n;
    uint8_t key[];
};

struct watch {
    struct list link; /* in watched.watches */
    struct list due;  /* while an event is given out */
    struct v2_call *call;
    struct watched *of;
    struct v2_interest interest;
    uint64_t next; /* no event below this index is to be sent */
    bool behind;
};

static void forget(struct v2_call *c)
{
    cleanup_free struct watch *w = c->state;

    c->api->watches--;
    list_del(&w->link);
    list_del(&w->due);
    if (list_empty(&w->of->watches))
        free(map_remove(&c->api->watched, slice_of(w->of->key, w->of->key_n)));
}

static struct watch *remember(struct v2_call *c, struct slice key)
{
    struct watched *of = map_get(&c->api->watched, key);
    struct watch *w = xmalloc(sizeof *w);

    if (!of) {
        of = xmalloc(sizeof *of + key.n);
        list_init(&of->watches);
        memcpy(of->key, key.p, of->key_n = key.n);
        map_put(&c->api->watched, slice_of(of->key, key.n), of);
    }
    *w = (struct watch){.call = c, .of = of, .interest.key = slice_of(of->key, key.n)};
    list_init(&w->due);
    list_add_tail(&of->watches, &w->link);
    c->api->watches++;
    c->state = w;
    c->on_end = forget;
    return w;
}

/* --- behind --- */

static void fall_behind(struct watch *w, uint64_t next)
{
    w->next = MAX(w->next, next);
    w->behind = true;
    w->call->x->ops->wake(w->call->x);
}

/* False: the watch has ended. */
static bool deliver(struct watch *w, uint64_t index, struct slice text)
{
    struct v2_call *c = w->call;

    if (c->x->ops->send(c->x, text) < 0 || !c->form.stream) {
        v2_end_answer(c);
        return false;
    }
    w->next = index + 1;
    return true;
}

static struct slice cleared(struct v2_call *c, const struct v2_state *state, uint64_t asked)
{
    struct json *text =
        json_fmt(&c->arena, "the requested history has been cleared [%llu/%llu]",
                 (unsigned long long)state->history_first, (unsigned long long)asked);

    return text ? text->text : SLICE_EMPTY;
}

/* The status has been sent; clients find the error in the body, or an end without an event. */
static void end_cleared(struct watch *w, const struct v2_state *state)
{
    struct v2_call *c = w->call;
    cleanup_buf struct buf text = {.max = ERR_MSG_MAX};

    (void)v2_answer_error(V2_CLEARED, cleared(c, state, w->next), state->index, &text);
    (void)c->x->ops->send(c->x, buf_slice(&text));
    v2_end_answer(c);
}

static void catch_up(struct http_exchange *x)
{
    struct v2_call *c = x->user;
    struct watch *w = c->state;
    struct table_reader r = rows_reader(server_mvcc(c->server));
    cleanup_buf struct buf text = {.max = LIMIT_RESPONSE_BYTES};
    struct v2_state state;
    struct v2_event event;
    int rc = v2_state_read(&r, &state);

    if (rc >= 0 && w->next < state.history_first) {
        end_cleared(w, &state);
        return;
    }
    while (rc >= 0 && (rc = v2_history_find(&r, &w->interest, w->next, &event)) > 0) {
        buf_clear(&text);
        if ((rc = v2_answer_event(&event, server_wall_ns(c->server), false, &text)) < 0)
            break;
        if (!deliver(w, event.node.modified, buf_slice(&text)))
            return;
        if (x->ops->waiting(x) >= HTTP_LOW_WATER) {
            x->ops->wake(x);
            return;
        }
    }
    w->behind = w->interest.with_hidden = false;
    if (rc < 0)
        v2_fail(c, rc);
}

void v2_serve_watch(struct v2_call *c)
{
    struct table_reader r = rows_reader(server_mvcc(c->server));
    struct v2_state state;
    int rc = v2_state_read(&r, &state);
    uint64_t from = c->form.wait_index ? c->form.wait_index : state.index + 1;

    if (rc < 0) {
        v2_fail(c, rc);
        return;
    }
    if (from < state.history_first) {
        v2_reply_error(c, V2_CLEARED, cleared(c, &state, from), state.index);
        return;
    }
    struct watch *w = remember(c, slice_skip(c->form.request.path, strlen(V2_KEYS)));
    w->interest.recursive = c->form.request.recursive;
    w->interest.with_hidden = from <= state.index;
    w->next = from;
    c->x->endless = true;
    c->x->on_writable = catch_up;
    v2_begin_answer(c, &(struct v2_head){200, NULL, true, true, state.index});
    if (from <= state.index)
        fall_behind(w, from);
}

/* --- up to date --- */

static void gather(struct watched *of, const struct v2_event *event, struct list *due)
{
    list_for_each (it, &of->watches) {
        struct watch *w = container_of(it, struct watch, link);
        if (!w->behind && w->next <= event->node.modified && v2_concerns(&w->interest, event))
            list_add_tail(due, &w->due);
    }
}

/* The key itself and the directories above it; those below one that is removed may be any. */
static void gather_all(struct v2_api *api, const struct v2_event *event, struct list *due)
{
    struct slice key = event->key;

    if (event->action >= V2_REMOVE && event->prev.dir) {
        map_for_each (it, &api->watched)
            if (v2_path_within(key, it->key) || v2_path_within(it->key, key))
                gather(it->value, event, due);
        return;
    }
    for (size_t n = 0; n <= key.n; n++) {
        struct watched *of =
            n == key.n || key.p[n] == '/' ? map_get(&api->watched, slice_of(key.p, n)) : NULL;
        if (of)
            gather(of, event, due);
    }
}

static void on_event(struct v2_listener *l, const struct v2_event *event)
{
    struct v2_api *api = container_of(l, struct v2_api, listener);
    cleanup_buf struct buf text = {.max = PROMPT_BYTES_MAX};
    struct list due = LIST_INIT(due);

    if (api->watches)
        gather_all(api, event, &due);
    bool prompt =
        !list_empty(&due) && v2_answer_event(event, server_wall_ns(api->server), false, &text) == 0;
    while (!list_empty(&due)) {
        struct watch *w = list_first(&due, struct watch, due);
        list_del(&w->due);
        if (prompt && w->call->x->ops->waiting(w->call->x) < HTTP_LOW_WATER)
            deliver(w, event->node.modified, buf_slice(&text));
        else
            fall_behind(w, event->node.modified);
    }
}

static void on_replaced(struct v2_listener *l, uint64_t index)
{
    struct v2_api *api = container_of(l, struct v2_api, listener);

    list_for_each (it, &api->calls) {
        struct v2_call *c = container_of(it, struct v2_call, link);
        struct watch *w = c->on_end == forget ? c->state : NULL;
        if (w && !w->behind)
            fall_behind(w, index + 1);
    }
}

void v2_watch_init(struct v2_api *api)
{
    api->listener = (struct v2_listener){on_event, on_replaced};
}
