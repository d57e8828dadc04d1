#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "wire/bbolt/reader.h"
#include "wire/bbolt/test_pages.h"
#include "etcd/bbolt/test_sink.h"
#include "etcd/bbolt/writer.h"

/* --- what the writer makes, the reader reads --- */

static uint8_t value_byte(unsigned i)
{
    return (uint8_t)(i * 31 + 7);
}

/* Pair i of a bucket: an 8-byte key in order and a value of a length drawn from the seed. */
static void write_pairs(struct bbolt_writer *w, unsigned pairs, size_t value_max, uint64_t seed)
{
    struct rng rng;
    cleanup_free uint8_t *value = xmalloc(value_max + 1);
    uint8_t key[8];

    rng_seed(&rng, seed);
    for (unsigned i = 0; i < pairs; i++) {
        size_t n = rng_below(&rng, value_max + 1);
        memset(value, value_byte(i), n);
        put_be64(key, i);
        bbolt_write_pair(w, slice_of(key, 8), slice_of(value, n));
    }
}

static void read_pairs(struct bbolt_file *f, const struct bbolt_pair *bucket, unsigned pairs,
                       size_t value_max, uint64_t seed)
{
    struct bbolt_cursor c;
    struct bbolt_pair pair;
    struct rng rng;

    rng_seed(&rng, seed);
    assert_int_equal(bbolt_enter(&c, f, bucket), 0);
    for (unsigned i = 0; i < pairs; i++) {
        size_t n = rng_below(&rng, value_max + 1);
        assert_int_equal(bbolt_next(&c, &pair), 1);
        assert_false(pair.is_bucket);
        assert_int_equal(pair.key.n, 8);
        assert_int_equal(get_be64(pair.key.p), i);
        assert_int_equal(pair.value.n, n);
        assert_true(n == 0 || (pair.value.p[0] == value_byte(i) &&
                               memcmp(pair.value.p, pair.value.p + 1, n - 1) == 0));
    }
    assert_int_equal(bbolt_next(&c, &pair), 0);
}

/* bbolt cannot delete from a branch of one child, and a page is filled before the next is begun. */
static void check_branches(const struct bbolt_file *f)
{
    for (uint64_t id = 2; id < f->meta.end;) {
        const uint8_t *p = f->bytes.p + id * f->meta.page_bytes;
        struct bbolt_head h = bbolt_head_get(p);
        assert_int_equal(h.id, id);
        assert_true(h.kind != BBOLT_BRANCH || h.count >= 2);
        id += 1 + h.overflow;
    }
}

static void what_is_written_is_read(void **state)
{
    static const struct {
        unsigned pairs;
        size_t value_max;
    } cases[] = {{0, 0},    {1, 0},      {1, 5000},    {2, 100000}, {150, 10},
                 {200, 40}, {1000, 300}, {3000, 9000}, {60000, 0},  {300000, 30}};
    static const char *const names[] = {"a", "bucket", "c"};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct bbolt_writer w;
        cleanup_buf struct buf file = {.max = TEST_FILE_MAX};
        uint64_t bytes;
        bbolt_writer_init(&w, test_sink, &file);
        for (size_t b = 0; b < ARRAY_LEN(names); b++) {
            bbolt_write_bucket(&w, slice_str(names[b]));
            write_pairs(&w, cases[i].pairs, cases[i].value_max, b);
        }
        assert_int_equal(bbolt_writer_finish(&w, &bytes), 0);
        assert_int_equal(bytes, file.n);

        struct err e = {0};
        struct bbolt_file f;
        struct bbolt_cursor buckets;
        struct bbolt_pair bucket;
        assert_int_equal(bbolt_open(&f, NULL, buf_slice(&file), &e), 0);
        assert_int_equal(bbolt_size(&f), file.n);
        for (unsigned round = 0; round < 2; round++, bbolt_rewind(&f)) {
            assert_int_equal(bbolt_buckets(&buckets, &f), 0);
            for (size_t b = 0; b < ARRAY_LEN(names); b++) {
                assert_int_equal(bbolt_next(&buckets, &bucket), 1);
                assert_true(slice_eq_str(bucket.key, names[b]));
                read_pairs(&f, &bucket, cases[i].pairs, cases[i].value_max, b);
            }
            assert_int_equal(bbolt_next(&buckets, &bucket), 0);
        }
        check_branches(&f);
        bbolt_close(&f);
    }
}

static void many_buckets_and_long_keys_make_deep_trees(void **state)
{
    struct bbolt_writer w;
    cleanup_buf struct buf file = {.max = TEST_FILE_MAX};
    cleanup_free uint8_t *name = xcalloc(1, BBOLT_KEY_MAX);
    struct err e = {0};
    struct bbolt_file f;
    struct bbolt_cursor buckets;
    struct bbolt_pair bucket;
    uint64_t bytes;
    unsigned n = 300;

    bbolt_writer_init(&w, test_sink, &file);
    for (unsigned i = 0; i < n; i++) {
        put_be32(name, i + 1);
        bbolt_write_bucket(&w, slice_of(name, BBOLT_KEY_MAX));
        bbolt_write_pair(&w, SLICE_LIT("k"), SLICE_LIT("v"));
    }
    assert_int_equal(bbolt_writer_finish(&w, &bytes), 0);
    assert_int_equal(bbolt_open(&f, NULL, buf_slice(&file), &e), 0);
    assert_int_equal(bbolt_buckets(&buckets, &f), 0);
    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(bbolt_next(&buckets, &bucket), 1);
        assert_int_equal(get_be32(bucket.key.p), i + 1);
    }
    assert_int_equal(bbolt_next(&buckets, &bucket), 0);
    check_branches(&f);
    bbolt_close(&f);
}

static void the_writer_refuses_what_bbolt_would_not_find(void **state)
{
    static const struct {
        const char *calls; /* B: bucket, p: pair; each followed by its one-letter name */
        int r;
    } cases[] = {
        {"BapapbBb", 0},     {"pa", -EINVAL},   {"Bapbpa", -EINVAL},
        {"Bapapa", -EINVAL}, {"BbBa", -EINVAL}, {"BaBa", -EINVAL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct bbolt_writer w;
        cleanup_buf struct buf file = {.max = TEST_FILE_MAX};
        uint64_t bytes;
        bbolt_writer_init(&w, test_sink, &file);
        for (const char *c = cases[i].calls; *c; c += 2) {
            if (*c == 'B')
                bbolt_write_bucket(&w, slice_of(c + 1, 1));
            else
                bbolt_write_pair(&w, slice_of(c + 1, 1), SLICE_EMPTY);
        }
        assert_int_equal(bbolt_writer_finish(&w, &bytes), cases[i].r);
    }
}

static int full_disk(void *ctx, uint64_t offset, struct slice bytes)
{
    unsigned *calls = ctx;

    return ++*calls < 3 ? 0 : -ENOSPC;
}

static void the_sinks_failure_ends_the_writing(void **state)
{
    struct bbolt_writer w;
    unsigned calls = 0;
    uint64_t bytes;

    bbolt_writer_init(&w, full_disk, &calls);
    bbolt_write_bucket(&w, SLICE_LIT("b"));
    write_pairs(&w, 10000, 100, 1);
    assert_int_equal(bbolt_writer_finish(&w, &bytes), -ENOSPC);
    assert_int_equal(calls, 3);
}

/* --- for who must send it in order --- */

struct stream {
    struct buf roots; /* known from the first run */
    struct buf sent;
    bool first_run;
};

static int send_in_order(void *ctx, uint64_t offset, struct slice bytes)
{
    struct stream *s = ctx;

    if (s->first_run)
        return offset == 0 ? buf_append_slice(&s->roots, bytes) : 0;
    if (offset == 0)
        return slice_eq(buf_slice(&s->roots), bytes) ? 0 : -EINVAL;
    if (s->sent.n == 0)
        buf_append_slice(&s->sent, buf_slice(&s->roots));
    return offset == s->sent.n ? buf_append_slice(&s->sent, bytes) : -EINVAL;
}

static void write_some(bbolt_sink *sink, void *ctx)
{
    struct bbolt_writer w;
    uint64_t bytes;

    bbolt_writer_init(&w, sink, ctx);
    bbolt_write_bucket(&w, SLICE_LIT("a"));
    write_pairs(&w, 5000, 300, 1);
    bbolt_write_bucket(&w, SLICE_LIT("b"));
    write_pairs(&w, 20, 20000, 2);
    assert_int_equal(bbolt_writer_finish(&w, &bytes), 0);
}

static void a_first_run_tells_what_the_file_begins_with(void **state)
{
    cleanup_buf struct buf file = {.max = TEST_FILE_MAX};
    struct stream s = {{.max = TEST_FILE_MAX}, {.max = TEST_FILE_MAX}, true};

    write_some(test_sink, &file);
    write_some(send_in_order, &s);
    s.first_run = false;
    write_some(send_in_order, &s);
    assert_true(slice_eq(buf_slice(&s.sent), buf_slice(&file)));
    buf_deinit(&s.roots);
    buf_deinit(&s.sent);
}

/* --- what only bbolt makes --- */

static struct slice as_slice(const struct test_bucket *b)
{
    return slice_of(b->raw, sizeof b->raw);
}

static void expect(struct bbolt_cursor *c, const char *key, const char *value)
{
    struct bbolt_pair pair;

    if (!key) {
        assert_int_equal(bbolt_next(c, &pair), 0);
        return;
    }
    assert_int_equal(bbolt_next(c, &pair), 1);
    assert_true(slice_eq_str(pair.key, key));
    assert_true(slice_eq_str(pair.value, value));
}

static void inline_and_nested_buckets_of_any_page_size(void **state)
{
    static const uint32_t sizes[] = {1024, 4096, 16384, 65536};

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        struct test_pages t;
        uint8_t small[BBOLT_BUCKET_BYTES + 100] = {0};
        struct test_entry pairs[] = {{"k1", SLICE_LIT("v1")}, {"k2", SLICE_LIT("v2")}};
        size_t n =
            BBOLT_BUCKET_BYTES + test_fill(small + BBOLT_BUCKET_BYTES, 0, BBOLT_LEAF, pairs, 2);
        struct test_bucket at3 = test_bucket_at(3);
        test_pages_init(&t, sizes[i], 4);
        test_fill(test_page(&t, 2), 2, BBOLT_LEAF,
                  (struct test_entry[]){{"inline", slice_of(small, n), true},
                                        {"outer", as_slice(&at3), true}},
                  2);
        test_fill(test_page(&t, 3), 3, BBOLT_LEAF,
                  (struct test_entry[]){{"inner", slice_of(small, n), true},
                                        {"pair", SLICE_LIT("value")}},
                  2);

        struct err e = {0};
        struct bbolt_file f;
        struct bbolt_cursor buckets, outer, inner;
        struct bbolt_pair pair;
        assert_int_equal(bbolt_open(&f, NULL, slice_of(t.p, t.n), &e), 0);
        assert_int_equal(f.meta.page_bytes, sizes[i]);
        assert_int_equal(bbolt_buckets(&buckets, &f), 0);
        assert_int_equal(bbolt_next(&buckets, &pair), 1);
        assert_int_equal(bbolt_enter(&inner, &f, &pair), 0);
        expect(&inner, "k1", "v1");
        expect(&inner, "k2", "v2");
        expect(&inner, NULL, NULL);
        assert_int_equal(bbolt_next(&buckets, &pair), 1);
        assert_int_equal(bbolt_enter(&outer, &f, &pair), 0);
        assert_int_equal(bbolt_next(&outer, &pair), 1);
        assert_true(pair.is_bucket);
        assert_int_equal(bbolt_enter(&inner, &f, &pair), 0);
        expect(&inner, "k1", "v1");
        expect(&outer, "pair", "value");
        expect(&outer, NULL, NULL);
        bbolt_close(&f);
        free(t.p);
    }
}

static void the_newer_whole_root_record_counts(void **state)
{
    static const struct {
        uint64_t txid[2];
        bool spoilt[2];
        uint64_t root; /* 0: refused */
    } cases[] = {
        {{8, 7}, {false, false}, 2}, {{8, 9}, {false, false}, 3}, {{8, 9}, {false, true}, 2},
        {{9, 8}, {true, false}, 3},  {{9, 8}, {true, true}, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct test_pages t;
        struct bbolt_file f;
        struct err e = {0};
        test_pages_init(&t, 8192, 4);
        for (unsigned m = 0; m < 2; m++) {
            test_root(&t, m, 2 + m, cases[i].txid[m]);
            test_page(&t, m)[BBOLT_HEAD_BYTES + 20] ^= cases[i].spoilt[m];
        }
        int r = bbolt_open(&f, NULL, slice_of(t.p, t.n), &e);
        assert_int_equal(r, cases[i].root ? 0 : ERR_FORMAT);
        if (r == 0)
            assert_int_equal(f.meta.root, cases[i].root);
        bbolt_close(&f);
        free(t.p);
    }
}

/* --- damage --- */

/* Reads everything, buckets within buckets too. */
static int walk(struct bbolt_cursor *c, struct bbolt_file *f, unsigned depth)
{
    struct bbolt_pair pair;
    int r;

    while ((r = bbolt_next(c, &pair)) > 0) {
        struct bbolt_cursor inner;
        if (!pair.is_bucket || depth == 3)
            continue;
        r = bbolt_enter(&inner, f, &pair);
        if (r == 0)
            r = walk(&inner, f, depth + 1);
        if (r < 0)
            return r;
    }
    return r;
}

/* Page 2: branch to the leaves 3 and 4, with the pairs a, b and c, d; page 5 is free. */
static void make_tree(struct test_pages *t)
{
    test_pages_init(t, 1024, 6);
    test_fill(test_page(t, 2), 2, BBOLT_BRANCH,
              (struct test_entry[]){{"a", .child = 3}, {"c", .child = 4}}, 2);
    test_fill(test_page(t, 3), 3, BBOLT_LEAF,
              (struct test_entry[]){{"a", SLICE_LIT("1")}, {"b", SLICE_LIT("2")}}, 2);
    test_fill(test_page(t, 4), 4, BBOLT_LEAF,
              (struct test_entry[]){{"c", SLICE_LIT("3")}, {"d", SLICE_LIT("4")}}, 2);
}

static void damage_is_told_with_its_place(void **state)
{
    static const struct {
        uint64_t page;
        size_t at;
        uint8_t byte;
        const char *told;
    } cases[] = {
        {5, 100, 1, NULL}, /* free */
        {2, 16 + 8, 4, "page 4 (offset 4096): pointed at twice"},
        {2, 16 + 8, 2, "page 2 (offset 2048): pointed at twice"},
        {2, 16 + 8, 1, "page 1 (offset 1024): pointed at, but not among the pages in use"},
        {2, 16 + 8, 6, "page 6 (offset 6144): pointed at, but not among the pages in use"},
        {2, 16 + 8, 5, "page 5 (offset 5120): says it is another page"},
        {2, 10, 0, "page 2 (offset 2048): a branch that leads nowhere"},
        {3, 8, 16, "page 3 (offset 3072): neither branch nor leaf"},
        {3, 10, 64, "page 3 (offset 3072): holds more entries than fit"},
        {3, 12, 1, "page 4 (offset 4096): pointed at twice"},
        {3, 12, 3, "page 3 (offset 3072): goes on behind the last page in use"},
        {3, 16 + 5, 4, "page 3 (offset 3072): entry 0: its key lies outside the page"},
        {3, 16 + 8, 0, "page 3 (offset 3072): entry 0: has no key"},
        {3, 32 + 13, 4, "page 3 (offset 3072): entry 1: its value lies outside the page"},
        {4, 48, 'b', "page 4 (offset 4096): entry 0: its key is out of order"},
        {4, 16, 1, "page 4 (offset 4096): a pair where a bucket should be"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct test_pages t;
        struct bbolt_file f;
        struct bbolt_cursor c;
        struct err e = {0};
        make_tree(&t);
        test_page(&t, cases[i].page)[cases[i].at] = cases[i].byte;
        assert_int_equal(bbolt_open(&f, NULL, slice_of(t.p, t.n), &e), 0);
        int r = bbolt_buckets(&c, &f);
        if (r == 0)
            r = walk(&c, &f, 0);
        assert_int_equal(r, cases[i].told ? ERR_DATA_DAMAGED : 0);
        assert_string_equal(e.msg, cases[i].told ? cases[i].told : "");
        bbolt_close(&f);
        free(t.p);
    }
}

static void a_file_that_is_cut_is_refused(void **state)
{
    struct test_pages t;
    struct bbolt_file f;
    struct err e = {0};

    make_tree(&t);
    for (size_t n = 0; n < t.n; n += 40) {
        assert_int_equal(bbolt_open(&f, NULL, slice_of(t.p, n), &e),
                         n < 80 ? ERR_FORMAT : ERR_DATA_DAMAGED);
        bbolt_close(&f);
    }
    free(t.p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_written_is_read),
        cmocka_unit_test(many_buckets_and_long_keys_make_deep_trees),
        cmocka_unit_test(the_writer_refuses_what_bbolt_would_not_find),
        cmocka_unit_test(the_sinks_failure_ends_the_writing),
        cmocka_unit_test(a_first_run_tells_what_the_file_begins_with),
        cmocka_unit_test(inline_and_nested_buckets_of_any_page_size),
        cmocka_unit_test(the_newer_whole_root_record_counts),
        cmocka_unit_test(damage_is_told_with_its_place),
        cmocka_unit_test(a_file_that_is_cut_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
