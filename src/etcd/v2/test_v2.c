/* What cannot be seen from outside. tests/etcd/test_v2.py holds the answers against upstream's. */
#include "base/clock.h"
#include "etcd/v2/dump.h"
#include "etcd/v2/hash.h"
#include "etcd/v2/v2_fixture.h"

static struct store s;

static int setup(void **state)
{
    store_new(&s);
    return 0;
}

static int teardown(void **state)
{
    store_checkpoint(&s);
    assert_int_equal(store_check(&s), 0);
    store_free(&s);
    return 0;
}

static size_t rows_of_kind(uint8_t kind)
{
    struct table_reader r = rows_reader(s.m);
    cleanup_rows_iter struct rows_iter it = {.r = &r};
    size_t n = 0;

    for (int rc = rows_seek(&it, SLICE_EMPTY); rc > 0; rc = rows_next(&it))
        n += it.key.p[0] == kind;
    return n;
}

static void ask_many(const char *before, int count, const char *behind)
{
    for (int i = 0; i < count; i++) {
        cleanup_free char *line = xasprintf("%s%d%s", before, i, behind);
        assert_null(strstr(v2_ask(&s, line), "errorCode"));
    }
}

static void paths_are_cleaned(void **state)
{
    static const char *const cases[][2] = {
        {"/", ""},          {"//a//b/", "/a/b"}, {"/a/./b", "/a/b"},      {"/a/../b", "/b"},
        {"/../../a", "/a"}, {"/a/b/../..", ""},  {"/.../..a", "/.../..a"}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *path = xstrdup(cases[i][0]);
        path[v2_path_clean((uint8_t *)path, strlen(path))] = 0;
        assert_string_equal(path, cases[i][1]);
    }
}

static void a_request_is_written_as_upstream_writes_it(void **state)
{
    const struct slice theirs = SLICE_LIT("\x08\x07\x12\x03PUT\x1a\x02/p\x22\x01v\x28\0\x32\0\x38\0"
                                          "\x48\0\x50\0\x58\0\x60\0\x68\0\x70\0\x78\0\x80\x01\0");
    cleanup_buf struct buf out = {.max = 1000};
    struct v2_request r;

    assert_true(v2_request_read(theirs, &r));
    assert_false(r.has_prev_exist);
    assert_int_equal(v2_request_write(&r, &out), 0);
    assert_true(slice_eq(buf_slice(&out), theirs));
    assert_true(v2_request_read(SLICE_LIT("\x12\x0a\x08\x09\x12\x04POST\x40\0"), &r)); /* wrapped */
    assert_true(r.id == 9 && r.method == V2_POST && r.has_prev_exist && !r.prev_exist);
    assert_false(v2_request_read(SLICE_LIT("\xa2\x06\x02\x08\x01\x22\x03\x0a\x01k"), &r)); /* v3 */
}

static void a_removed_directory_is_swept_away_whole(void **state)
{
    v2_ask(&s, "PUT /kept?ttl=9");
    ask_many("PUT /d/", 100, "/below/k?ttl=5");
    v2_ask(&s, "DELETE /d?recursive=true");
    assert_int_equal(rows_of_kind('n'), 301);
    assert_int_equal(v2_sweep(s.m, 10), 1);
    store_reopen(&s);
    assert_int_equal(v2_sweep(s.m, 1000), 0);
    assert_int_equal(rows_of_kind('n') + rows_of_kind('g') + rows_of_kind('x'), 2);
}

static void writes_sweep_faster_than_they_make_garbage(void **state)
{
    for (int round = 0; round < 20; round++) {
        ask_many("PUT /d/", 20, "/a/b/c/k");
        v2_ask(&s, "DELETE /d?recursive=true");
        assert_int_equal(rows_of_kind('n'), 100);
    }
}

/* Members differ in how far they have swept, and must not in what expires. */
static void garbage_does_not_expire(void **state)
{
    v2_ask(&s, "PUT /other/k");
    ask_many("PUT /d/", 50, "?ttl=1");
    v2_ask(&s, "DELETE /d?recursive=true");
    v2_ask(&s, "PUT /d/49?ttl=1");
    v2_ask(&s, "PUT /d/48");
    assert_true(rows_of_kind('x') > 2);
    struct v2_outcome o =
        v2_do(&s, &(struct v2_request){.method = V2_SYNC, .time_ns = NOW_NS + (int64_t)NS_PER_S});
    assert_int_equal(o.index, 55);
    assert_true(slice_eq_str(o.event.key, "/d/49"));
    assert_int_equal(rows_of_kind('x'), 0);
    assert_null(strstr(v2_ask(&s, "GET /d/48"), "errorCode"));
}

static void one_entry_expires_only_so_many(void **state)
{
    int64_t ns;

    for (int i = 1; i <= 5; i++) {
        cleanup_free char *line = xasprintf("PUT /%d?ttl=%d", i, i);
        v2_ask(&s, line);
    }
    struct table_reader r = rows_reader(s.m);
    assert_int_equal(v2_expiry(&r, 3, NOW_NS, &ns), 0);
    assert_int_equal(v2_expiry(&r, 3, INT64_MAX, &ns), 1);
    assert_int_equal(ns, NOW_NS + 3 * NS_PER_S);
    assert_int_equal(v2_expiry(&r, 6, INT64_MAX, &ns), 1);
    assert_int_equal(ns, INT64_MAX);
}

static void the_history_is_bounded_in_events_and_bytes(void **state)
{
    cleanup_free uint8_t *value = xcalloc(1, 1u << 20);
    const struct v2_request large = {.path = SLICE_LIT("/1/k"), .value = slice_of(value, 1u << 20)};

    ask_many("PUT /k?value=", 1200, "");
    assert_int_equal(rows_of_kind('e'), V2_HISTORY_INDEXES);
    for (int i = 0; i < 12; i++)
        v2_do(&s, &large);
    assert_int_equal(rows_of_kind('e'), 7); /* each has two values, and some bytes more */
}

static void a_dump_gives_the_same_tree(void **state)
{
    cleanup_buf struct buf dump = {.max = 1u << 26}, deep = {.max = 1u << 20};
    struct table_reader r;
    struct v2_state after;
    struct store to;

    buf_append_str(&deep, "PUT ");
    for (int i = 0; i < 200; i++)
        buf_append_str(&deep, "/d");
    v2_ask(&s, buf_cstr(&deep));
    v2_ask(&s, "PUT /Children/Path?value=%22Value%22:{[%5c&ttl=7");
    v2_ask(&s, "PUT /empty?dir=true");
    v2_do(&s, &(struct v2_request){.path = SLICE_LIT("/2/enabled"), .value = SLICE_LIT("true")});
    r = rows_reader(s.m);
    assert_int_equal(v2_dump_write(&r, SLICE_LIT("{\"Path\":\"/0\",\"Children\":{}}"), &dump), 0);
    assert_true(v2_dump_is(buf_slice(&dump)));
    store_new(&to);
    assert_int_equal(v2_dump_read(buf_slice(&dump), to.db, to.m, NULL, NULL, &to.e), 0);
    assert_string_equal(v2_ask(&to, "GET /?recursive=1"), v2_ask(&s, "GET /?recursive=1"));
    r = rows_reader(to.m);
    assert_int_equal(v2_find(&r, SLICE_LIT("/2/enabled"), &(struct v2_found){0}), 0);
    assert_int_equal(v2_state_read(&r, &after), 0);
    assert_true(after.index == 4 && after.history_first == 5 && after.counted);
    dump.n--;
    assert_int_equal(v2_dump_read(buf_slice(&dump), to.db, to.m, NULL, NULL, &to.e),
                     ERR_DATA_DAMAGED);
    store_free(&to);
}

static void a_dump_of_an_empty_tree_says_whether_it_was_used(void **state)
{
    for (int used = 0; used <= 1; used++) {
        cleanup_buf struct buf dump = {.max = 1u << 20};
        struct store from, to;
        struct v2_state after;
        struct v2_tree t;
        store_new(&from);
        store_new(&to);
        assert_true(v2_begin(&t, from.m) >= 0);
        t.s.used = used;
        assert_int_equal(v2_end(&t), 0);
        assert_int_equal(v2_dump_write(&t.r, SLICE_LIT("{\"Path\":\"/0\",\"Children\":{}}"), &dump),
                         0);
        assert_int_equal(v2_dump_read(buf_slice(&dump), to.db, to.m, NULL, NULL, &to.e), 0);
        struct table_reader r = rows_reader(to.m);
        assert_int_equal(v2_state_read(&r, &after), 0);
        assert_int_equal(after.used, used);
        store_free(&from);
        store_free(&to);
    }
}

static uint32_t hash_of(struct store *x)
{
    struct table_reader r = rows_reader(x->m);
    struct v2_hash h;

    assert_int_equal(v2_hash_make(&r, 1, &h), 0);
    return h.hash;
}

static void the_hash_follows_each_change_and_survives_a_dump(void **state)
{
    static const char *const changes[] = {
        "PUT /a/b/k?value=1", "PUT /a/b/k?value=1", "PUT /a/_hidden?value=%ff%c3",
        "PUT /a/b?dir=true&prevExist=true&ttl=9", "DELETE /a/b?recursive=true"};
    cleanup_buf struct buf dump = {.max = 1u << 20};
    struct store from, to;

    store_new(&from);
    store_new(&to);
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        uint32_t before = hash_of(&from);
        v2_ask(&from, changes[i]);
        assert_int_not_equal(hash_of(&from), before);
    }
    uint32_t without_users = hash_of(&from);
    v2_do(&from, &(struct v2_request){.path = SLICE_LIT("/2/enabled"), .value = SLICE_LIT("true")});
    assert_int_not_equal(hash_of(&from), without_users);
    v2_ask(&from, "PUT /%fe?value=1");
    v2_ask(&from, "PUT /%ff?value=2");
    struct table_reader r = rows_reader(from.m);
    assert_int_equal(v2_dump_write(&r, SLICE_LIT("{\"Path\":\"/0\",\"Children\":{}}"), &dump), 0);
    assert_int_equal(v2_dump_read(buf_slice(&dump), to.db, to.m, NULL, NULL, &to.e), 0);
    assert_int_equal(hash_of(&to), hash_of(&from));
    store_free(&from);
    store_free(&to);
}

static void a_lost_or_spoilt_row_is_found(void **state)
{
    struct table_reader r;
    struct store bad;
    struct v2_found f;

    store_new(&bad);
    v2_ask(&bad, "PUT /k?value=v");
    r = rows_reader(bad.m);
    assert_int_equal(v2_find(&r, SLICE_LIT("/1/k"), &f), 0);
    assert_int_equal(db_put(bad.db, DB_V2, slice_of(f.key, f.key_n), SLICE_LIT("spoilt")), 0);
    assert_int_equal(v2_find(&r, SLICE_LIT("/1/k"), &f), ERR_DATA_DAMAGED);
    assert_int_equal(db_del(bad.db, DB_V2, slice_of(f.key, f.key_n)), 0);
    store_checkpoint(&bad);
    assert_int_equal(store_check(&bad), ERR_DATA_DAMAGED);
    store_close(&bad);
    assert_int_equal(try_open(&bad), ERR_DATA_DAMAGED);
    store_free(&bad);
}

int main(void)
{
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(paths_are_cleaned),
        T(a_request_is_written_as_upstream_writes_it),
        T(a_removed_directory_is_swept_away_whole),
        T(writes_sweep_faster_than_they_make_garbage),
        T(garbage_does_not_expire),
        T(one_entry_expires_only_so_many),
        T(the_history_is_bounded_in_events_and_bytes),
        T(a_dump_gives_the_same_tree),
        T(a_dump_of_an_empty_tree_says_whether_it_was_used),
        T(the_hash_follows_each_change_and_survives_a_dump),
        T(a_lost_or_spoilt_row_is_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
