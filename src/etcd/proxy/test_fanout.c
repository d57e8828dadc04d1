/* A member and clients in memory. Every revision of the member has one event, for all watches. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rng.h"
#include "etcd/proxy/fanout.h"
#include "wire/pb/pb.h"
#include "base/err.h"

#define FEEDS   64
#define CLIENTS 8

struct client {
    struct fanout_stream *stream;
    int64_t start, next; /* of its one watch: as asked for, and the event it expects */
    int64_t id, progress, compacted;
    unsigned created, canceled, fragments;
    int ended;
    bool slow;
};
struct watch { /* at the member */
    struct fanout_feed *feed;
    int64_t next;
    bool created, asked;
};

static struct {
    struct fanout *fanout;
    struct client clients[CLIENTS];
    struct watch watches[FEEDS];
    int64_t revision, compacted;
    bool refusing;
} w;

static void on_send(void *ctx, const Etcdserverpb__WatchResponse *m)
{
    struct client *c = ctx;

    c->id = m->watch_id;
    c->created += (unsigned)m->created;
    c->canceled += (unsigned)m->canceled;
    c->fragments += (unsigned)m->fragment;
    c->compacted = m->compact_revision;
    if (m->created)
        c->next = c->start ?: m->header->revision + 1;
    else if (m->watch_id == -1)
        c->progress = m->header->revision;
    for (size_t i = 0; i < m->n_events; i++)
        assert_int_equal(m->events[i]->kv->mod_revision, c->next++);
}

static bool is_slow(void *ctx)
{
    return ((struct client *)ctx)->slow;
}

static void on_end(void *ctx, int status, const char *text)
{
    struct client *c = ctx;

    c->ended = status;
    c->stream = NULL;
}

static void ask_member(struct watch *x)
{
    Etcdserverpb__WatchCreateRequest q;

    fanout_feed_request(x->feed, &q);
    *x = (struct watch){x->feed, q.start_revision};
}

static void *on_open(void *ctx, struct fanout_feed *f)
{
    struct watch *x = w.watches;

    while (x->feed)
        assert_true(++x < w.watches + FEEDS);
    x->feed = f;
    ask_member(x);
    return x;
}

static void on_ask(void *x)
{
    ((struct watch *)x)->asked = true;
}

static void on_close(void *x)
{
    *(struct watch *)x = (struct watch){0};
}

/* The member's next message to one watch, with up to three events. False: it has none. */
static bool answer(struct watch *x)
{
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__WatchResponse m = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Mvccpb__Event events[3], *list[3];
    Mvccpb__KeyValue kvs[3];

    if (!x->feed || (x->created && x->next > w.revision && !x->asked))
        return false;
    header.revision = w.revision;
    m.header = &header;
    m.events = list;
    if (!x->created) {
        m.created = x->created = true;
        m.canceled = w.refusing;
        x->next = x->next ?: w.revision + 1;
    } else if (x->next < w.compacted) {
        m.canceled = true;
        m.compact_revision = w.compacted;
    } else if (x->next > w.revision) {
        m.watch_id = -1;
        x->asked = false;
    }
    for (size_t i = 0; i < 3 && !m.created && !m.canceled && x->next <= w.revision; i++) {
        mvccpb__event__init(list[m.n_events++] = &events[i]);
        mvccpb__key_value__init(events[i].kv = &kvs[i]);
        kvs[i].mod_revision = x->next++;
    }
    fanout_feed_answer(x->feed, &m);
    return true;
}

static void settle(void)
{
    for (bool more = true; more;) {
        more = false;
        for (struct watch *x = w.watches; x < w.watches + FEEDS; x++)
            more |= answer(x);
    }
}

static void lose_member(void)
{
    for (struct watch *x = w.watches; x < w.watches + FEEDS; x++)
        if (x->feed)
            ask_member(x);
}

static struct client *watch(size_t i, const char *user, const char *key, int64_t start, int64_t id)
{
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct client *c = &w.clients[i];

    c->stream = c->stream ?: fanout_stream_new(w.fanout, slice_str(user), c);
    c->start = create.start_revision = start;
    create.key = PB_BYTES(slice_str(key));
    create.watch_id = id;
    create.fragment = i == CLIENTS - 1;
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    q.create_request = &create;
    fanout_stream_request(c->stream, &q);
    return c;
}

static uint64_t feeds(void)
{
    return fanout_counts(w.fanout)->feeds;
}

static int begin(void **state)
{
    static const struct fanout_ops ops = {on_send, is_slow, on_end, on_open, on_ask, on_close};

    memset(&w, 0, sizeof w);
    w.revision = 10;
    w.fanout = fanout_new(&(struct fanout_conf){.ops = &ops, .fragment_bytes = 1});
    return 0;
}

static int end(void **state)
{
    for (size_t i = 0; i < CLIENTS; i++)
        fanout_stream_free(w.clients[i].stream);
    fanout_free(w.fanout);
    return 0;
}

static void only_the_same_keys_and_credentials_share(void **state)
{
    watch(0, "ann", "k", 0, 0);
    watch(1, "ann", "k", 0, 0);
    settle();
    assert_int_equal(feeds(), 1);
    watch(2, "bob", "k", 0, 0);
    watch(3, "ann", "l", 0, 0);
    watch(4, "an", "nk", 0, 0);
    settle();
    assert_int_equal(feeds(), 4);
}

static void the_member_judges_each_watcher(void **state)
{
    struct client *first = watch(0, "ann", "k", 0, 0);

    settle();
    w.refusing = true;
    struct client *second = watch(1, "ann", "k", 0, 0);
    w.revision++;
    settle();
    assert_true(second->canceled == 1 && second->id == -1 && first->next == 12);
    lose_member();
    settle();
    assert_true(first->ended == GRPC_UNAVAILABLE && feeds() == 0);
}

static void requests_are_answered_in_their_order(void **state)
{
    struct client *c = watch(0, "", "k", 0, 1);

    watch(0, "", "k", 0, 1);
    assert_int_equal(c->created, 0);
    settle();
    assert_true(c->created == 2 && c->canceled == 1 && c->id == -1);
    watch(0, "", "k", 0, 0);
    watch(0, "", "k", 0, 0);
    settle();
    assert_int_equal(c->id, 2); /* 0, and past the 1 that was chosen */
}

static void a_compaction_ends_only_who_needs_what_is_gone(void **state)
{
    struct client *early = watch(0, "", "k", 0, 0);

    settle();
    struct client *late = watch(1, "", "k", 15, 0);
    settle();
    assert_int_equal(feeds(), 1);
    w.compacted = w.revision = 15;
    lose_member();
    settle();
    assert_true(early->canceled == 1 && early->compacted == 15);
    assert_true(late->canceled == 0 && late->next == 16);
}

static void progress_is_told_once_all_watchers_have_it(void **state)
{
    Etcdserverpb__WatchRequest q = ETCDSERVERPB__WATCH_REQUEST__INIT;
    struct client *c = watch(0, "", "k", 0, 0), *other = watch(1, "", "k", 0, 0);

    watch(0, "", "l", 0, 0);
    settle();
    q.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    fanout_stream_request(c->stream, &q);
    assert_true(answer(&w.watches[0]));
    assert_int_equal(c->progress, 0);
    settle();
    assert_true(c->progress == 10 && other->progress == 0);
}

/* on_send insists on each event, once and in order. */
static void whatever_happens_no_event_is_lost_or_repeated(void **state)
{
    struct rng rng;

    rng_seed(&rng, 1);
    for (int step = 0; step < 200000; step++) {
        size_t i = rng_below(&rng, CLIENTS);
        struct client *c = &w.clients[i];
        uint64_t dice = rng_below(&rng, 100);
        if (!c->stream)
            watch(i, "", "k", dice < 50 ? 0 : w.revision - 9 + (int64_t)dice % 16, 0);
        else if (dice < 15)
            w.revision++;
        else if (dice < 17)
            fanout_stream_free(take_ptr(&c->stream));
        else if (dice < 18)
            lose_member();
        else if (dice >= 24)
            answer(&w.watches[i]);
        else if (!(c->slow = !c->slow))
            fanout_stream_writable(c->stream);
    }
    for (struct client *c = w.clients; c < w.clients + CLIENTS; c++) {
        c->slow = false;
        if (c->stream)
            fanout_stream_writable(c->stream);
    }
    for (int i = 0; i < 10; i++) {
        w.revision++;
        settle();
    }
    for (struct client *c = w.clients; c < w.clients + CLIENTS; c++)
        assert_true(!c->stream || c->next == w.revision + 1);
    assert_int_equal(feeds(), 1);
    assert_true(w.clients[CLIENTS - 1].fragments > 0 && w.clients[0].fragments == 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(only_the_same_keys_and_credentials_share),
        TEST(the_member_judges_each_watcher),
        TEST(requests_are_answered_in_their_order),
        TEST(a_compaction_ends_only_who_needs_what_is_gone),
        TEST(progress_is_told_once_all_watchers_have_it),
        TEST(whatever_happens_no_event_is_lost_or_repeated),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
