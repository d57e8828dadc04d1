#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd-client/follow_view.h"

#define CLUSTER 7

struct fixture {
    struct view v;
    char told[100];
};

static void gather(void *ctx, struct slice key)
{
    struct fixture *f = ctx;

    snprintf(f->told + strlen(f->told), sizeof f->told - strlen(f->told), "%.*s ", (int)key.n,
             (const char *)key.p);
}

static ProtobufCBinaryData bytes(const char *s)
{
    static uint8_t room[16][40];
    static size_t at;
    uint8_t *p = room[at++ % 16];

    memcpy(p, s, strlen(s));
    return (ProtobufCBinaryData){strlen(s), p};
}

static void start(struct fixture *f, const char *ranges)
{
    struct follow_range r[8] = {0};
    size_t n = 0;

    memset(f, 0, sizeof *f);
    /* "a-b c": the range from a to b, and the key c. */
    for (const char *at = ranges; *at; n++) {
        size_t len = strcspn(at, " -");
        r[n].key = slice_of(at, len);
        at += len;
        if (*at == '-') {
            len = strcspn(++at, " ");
            r[n].end = slice_of(at, len);
            at += len;
        }
        at += *at == ' ';
    }
    view_init(&f->v, r, n);
    f->v.changed = gather;
    f->v.ctx = f;
    view_finish_read(&f->v, 10, CLUSTER);
}

static enum view_outcome event(struct fixture *f, int64_t id, const char *key, const char *value,
                               int64_t revision)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Mvccpb__Event e = MVCCPB__EVENT__INIT, *events[] = {&e};
    Mvccpb__KeyValue kv = MVCCPB__KEY_VALUE__INIT;

    kv.key = bytes(key);
    kv.mod_revision = revision;
    if (value)
        kv.value = bytes(value);
    else
        e.type = MVCCPB__EVENT__EVENT_TYPE__DELETE;
    e.kv = &kv;
    r.watch_id = id;
    r.events = events;
    r.n_events = 1;
    return view_take_watch(&f->v, &r);
}

static enum view_outcome created(struct fixture *f, int64_t id)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;

    r.watch_id = id;
    r.created = true;
    return view_take_watch(&f->v, &r);
}

static void ranges_that_touch_are_watched_as_one(void **state)
{
    struct fixture f;

    start(&f, "m b-d a-c c x-z y");
    assert_int_equal(f.v.n, 3);
    assert_true(slice_eq_str(buf_slice(&f.v.ranges[0].key), "a"));
    assert_true(slice_eq_str(buf_slice(&f.v.ranges[0].end), "d"));
    assert_true(slice_eq(buf_slice(&f.v.ranges[1].end), slice_of("m", 2))); /* "m\0" */
    assert_true(slice_eq_str(buf_slice(&f.v.ranges[2].end), "z"));
    view_deinit(&f.v);
}

static void a_watch_goes_on_behind_the_last_event(void **state)
{
    struct fixture f;

    start(&f, "a-b m-n");
    assert_int_equal(created(&f, 5), VIEW_SAME);
    assert_int_equal(created(&f, 6), VIEW_SAME);
    assert_int_equal(event(&f, 6, "m1", "x", 12), VIEW_CHANGED);
    assert_int_equal(event(&f, 6, "m1", NULL, 13), VIEW_CHANGED);
    assert_int_equal(event(&f, 6, "m1", NULL, 14), VIEW_SAME); /* was gone already */
    assert_int_equal(event(&f, 99, "a1", "x", 15), VIEW_SAME); /* nobody's */
    assert_string_equal(f.told, "m1 m1 ");
    assert_int_equal(f.v.ranges[0].next, 11);
    assert_int_equal(f.v.ranges[1].next, 15);
    assert_int_equal(f.v.keys.n, 0);
    view_deinit(&f.v);
}

static void progress_moves_a_quiet_watch(void **state)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader h = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    struct fixture f;

    start(&f, "a-b");
    created(&f, 0);
    h.revision = 500;
    r.header = &h;
    assert_int_equal(view_take_watch(&f.v, &r), VIEW_SAME);
    assert_int_equal(f.v.ranges[0].next, 501);
    view_deinit(&f.v);
}

static void a_compacted_watch_means_reading_anew(void **state)
{
    Etcdserverpb__WatchResponse r = ETCDSERVERPB__WATCH_RESPONSE__INIT;
    struct fixture f;

    start(&f, "a-b");
    r.created = r.canceled = true;
    assert_int_equal(view_take_watch(&f.v, &r), VIEW_CANCELED);
    view_deinit(&f.v);
    start(&f, "a-b");
    r.compact_revision = 100;
    assert_int_equal(view_take_watch(&f.v, &r), VIEW_STALE);
    view_deinit(&f.v);
}

static void another_store_is_told_apart(void **state)
{
    static const struct {
        uint64_t cluster;
        int64_t revision;
        bool known;
    } cases[] = {{CLUSTER, 10, true}, {CLUSTER, 11, true}, {CLUSTER, 9, false}, {8, 20, false}};
    Etcdserverpb__ResponseHeader h = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    struct fixture f;

    start(&f, "a-b");
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        h.cluster_id = cases[i].cluster;
        h.revision = cases[i].revision;
        assert_int_equal(view_knows(&f.v, &h), cases[i].known);
    }
    view_deinit(&f.v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ranges_that_touch_are_watched_as_one),
        cmocka_unit_test(a_watch_goes_on_behind_the_last_event),
        cmocka_unit_test(progress_moves_a_quiet_watch),
        cmocka_unit_test(a_compacted_watch_means_reading_anew),
        cmocka_unit_test(another_store_is_told_apart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
