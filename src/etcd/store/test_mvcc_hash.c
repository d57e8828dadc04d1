/* HashKV where a compaction ended, and after a raised revision: as etcd 3.5.16 answers. */
#include "etcd/store/mvcc_internal.h"
#include "etcd/store/mvcc_sum.h"
#include "etcd/store/store_fixture.h"

/* Compacts as the server does, and takes the hash of it. */
static void compact(struct store *s, int64_t rev)
{
    struct mvcc_hash h;
    MDB_txn *view;

    assert_int_equal(mvcc_compact(s->m, rev), 0);
    store_checkpoint(s);
    assert_true(mvcc_hash_due(s->m, &h));
    assert_int_equal(db_view_begin(s->db, &view), 0);
    mvcc_hash_forget(s->m);
    assert_false(mvcc_hash_due(s->m, &(struct mvcc_hash){0}));
    while (mvcc_compact_step(s->m, 2) > 0)
        ;
    assert_int_equal(mvcc_hash_compaction(s->db, view, &h), 0);
    db_view_end(s->db, view);
    mvcc_hash_keep(s->m, &h);
}

/* a: a put of a; A: its deletion; !: a compaction at the last revision; <: at the one before. */
static void live(struct store *s, const char *life)
{
    int n = 0;

    for (const char *p = life; *p; p++) {
        char key = (char)(*p | 0x20), value[8];
        if (*p == '!' || *p == '<')
            compact(s, mvcc_revision(s->m) - (*p == '<'));
        else if (*p >= 'a')
            store_put(s, slice_of(&key, 1),
                      slice_of(value, (size_t)snprintf(value, sizeof value, "%d", ++n)), 0);
        else
            store_delete(s, slice_of(&key, 1), SLICE_EMPTY);
    }
}

static void a_compaction_leaves_the_hash_of_what_it_walked_over(void **state)
{
    static const struct {
        const char *life;
        struct mvcc_hash want[5];
    } cases[] = {
        {"aba!Bac!", {{4, -1, 2069675932}, {7, 4, 1180779347}}},
        {"abB!aA<b!", {{4, -1, 1316222404}, {5, 4, 250386249}, {7, 5, 4025331219}}},
        {"abAB!ab<AB!", {{5, -1, 3647447639}, {6, 5, 2639356955}, {9, 6, 653339887}}},
        {"aA!bB!", {{3, -1, 3520211144}, {5, 3, 3408915562}}},
        {"abcB!CA!b!aB<",
         {{5, -1, 4211819605}, {7, 5, 516987456}, {8, 7, 3477831863}, {9, 8, 366176254}}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct store s;
        struct mvcc_hash got;
        store_new(&s);
        live(&s, cases[i].life);
        for (const struct mvcc_hash *want = cases[i].want; want->rev; want++) {
            assert_true(mvcc_hash_kept(s.m, want->rev, &got));
            assert_int_equal(got.compact_rev, want->compact_rev);
            assert_int_equal(got.hash, want->hash);
        }
        store_free(&s);
    }
}

/* Upstream has none then either: part of what it would cover is gone. */
static void a_compaction_that_overtakes_another_has_no_hash(void **state)
{
    struct store s;
    struct mvcc_hash h;

    store_new(&s);
    live(&s, "aaaaaaaaaa");
    assert_int_equal(mvcc_compact(s.m, 5), 0);
    assert_int_equal(mvcc_compact_step(s.m, 1), 1);
    assert_int_equal(mvcc_compact(s.m, 7), 0);
    assert_false(mvcc_hash_due(s.m, &h));
    store_free(&s);
}

static void the_newest_hashes_are_kept(void **state)
{
    struct store s;
    struct mvcc_hash h;

    store_new(&s);
    for (int i = 0; i < MVCC_HASHES_KEPT + 2; i++)
        live(&s, "a!");
    for (int64_t rev = 2; rev <= mvcc_revision(s.m); rev++)
        assert_int_equal(mvcc_hash_kept(s.m, rev, &h), rev >= 4);
    store_free(&s);
}

/* As after 'etcdutl snapshot restore --bump-revision 1000 --mark-compacted'. */
static void a_raised_revision_counts(void **state)
{
    static const struct {
        const char *before, *after;
        uint32_t want;
    } cases[] = {{"ab", "", 1986774842}, {"ab", "nn", 1423590727}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct store s;
        store_new(&s);
        for (const char *key = cases[i].before; *key; key++)
            store_put(&s, slice_of(key, 1), SLICE_LIT("1"), 0);
        assert_int_equal(mvcc_skip(s.m, 1000), 0);
        store_compact_all(&s, mvcc_revision(s.m));
        live(&s, cases[i].after);
        store_reopen(&s);
        assert_int_equal(store_hash_kv(&s, 0), cases[i].want);
        store_free(&s);
    }
}

/* Returns as mvcc_sum_at. */
static int sum_with_correction(struct store *s, struct mvcc_hash *io, uint64_t *ret_correction)
{
    MDB_txn *view;

    store_checkpoint(s);
    assert_int_equal(db_view_begin(s->db, &view), 0);
    const int r = mvcc_sum_at(s->db, view, io, ret_correction);
    db_view_end(s->db, view);
    return r;
}

static uint32_t sum_at(struct store *s, int64_t rev)
{
    struct mvcc_hash h = {.rev = rev};

    assert_int_equal(sum_with_correction(s, &h, &(uint64_t){0}), 0);
    return h.hash;
}

/* The slow store links a new version to a tombstone that the quick one has removed. */
static void a_sum_depends_neither_on_links_nor_on_progress(void **state)
{
    for (int64_t compacted = 4; compacted <= 11; compacted++) {
        struct store quick, slow;
        store_new(&quick);
        store_new(&slow);
        live(&quick, "aAbacBaaCA");
        live(&slow, "aAbacBaaCA");
        store_compact_all(&quick, compacted);
        assert_int_equal(mvcc_compact(slow.m, compacted - 1), 0);
        assert_true(mvcc_compact_step(slow.m, 3) >= 0);
        assert_int_equal(mvcc_compact(slow.m, compacted), 0);
        live(&quick, "abc");
        live(&slow, "abcAb");
        const uint32_t want = sum_at(&quick, 0);
        do
            assert_int_equal(sum_at(&slow, 14), want);
        while (mvcc_compact_step(slow.m, 1) > 0);
        store_reopen(&slow);
        assert_int_equal(sum_at(&slow, 14), want);
        store_free(&quick);
        store_free(&slow);
    }
}

static void a_sum_tells_histories_apart(void **state)
{
    static const char *const lives[] = {"aba", "abb", "baa", "abA", "abB", "abA!", "abB!"};
    uint32_t sums[ARRAY_LEN(lives)];

    for (size_t i = 0; i < ARRAY_LEN(lives); i++) {
        struct store s;
        store_new(&s);
        live(&s, lives[i]);
        sums[i] = sum_at(&s, 0);
        for (size_t k = 0; k < i; k++)
            assert_int_not_equal(sums[i], sums[k]);
        live(&s, "abABabab");
        assert_int_equal(sum_at(&s, 4), sums[i]);
        store_free(&s);
    }
}

static void a_sum_that_an_earlier_release_left_behind_is_corrected(void **state)
{
    static const uint8_t of_empty_history[25] = {[24] = 1};
    struct mvcc_hash h = {0};
    uint64_t correction;
    struct store s;

    store_new(&s);
    live(&s, "abaB<c");
    const uint32_t want = sum_at(&s, 0);
    assert_int_equal(mvcc_meta_put(s.m, "content", slice_of(of_empty_history, 25)), 0);
    assert_int_equal(mvcc_state_write(s.m), 0);
    s.m->dirty = false;
    store_reopen(&s);
    assert_int_equal(sum_with_correction(&s, &h, &correction), 1);
    assert_int_equal(h.hash, want);
    live(&s, "aCd");
    mvcc_sum_correct(s.m, correction);
    mvcc_sum_correct(s.m, correction);
    assert_int_equal(sum_at(&s, h.rev), want);
    store_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_compaction_leaves_the_hash_of_what_it_walked_over),
        cmocka_unit_test(a_compaction_that_overtakes_another_has_no_hash),
        cmocka_unit_test(the_newest_hashes_are_kept),
        cmocka_unit_test(a_raised_revision_counts),
        cmocka_unit_test(a_sum_depends_neither_on_links_nor_on_progress),
        cmocka_unit_test(a_sum_tells_histories_apart),
        cmocka_unit_test(a_sum_that_an_earlier_release_left_behind_is_corrected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
