/* One thread reads what stood there while another deletes a folder. */
#include "etcd/store/store_fixture.h"

#include <pthread.h>

#define FOLDER 40000 /* keys */

static void *delete_folder(void *arg)
{
    struct store *s = arg;

    store_delete(s, SLICE_LIT("f/"), SLICE_LIT("f0"));
    assert_int_equal(mvcc_flush(s->m), 0);
    assert_int_equal(db_checkpoint_begin(s->db), 0);
    db_let_go(s->db);
    return NULL;
}

static int64_t count(struct mvcc *m, struct arena *a)
{
    struct mvcc_range q = {SLICE_LIT("f/"), SLICE_LIT("f0"), .limit = 3};
    struct mvcc_range_result res;

    arena_reset(a);
    assert_int_equal(mvcc_range(m, &q, a, &res), 0);
    assert_int_equal(res.n, MIN(res.count, 3));
    return res.count;
}

static void fill(struct store *s)
{
    char key[16];

    for (int i = 0; i < FOLDER; i++) {
        arena_reset(&s->arena);
        store_put(s, slice_of(key, (size_t)snprintf(key, sizeof key, "f/%d", i)), SLICE_LIT("v"),
                  0);
    }
    store_checkpoint(s);
}

static void a_long_delete_is_seen_when_it_is_whole(void **state)
{
    struct store s;
    struct mvcc *frozen;
    struct mvcc_kv kv;
    struct arena a;
    pthread_t thread;
    MDB_txn *view;

    store_new(&s);
    arena_init(&a, 1u << 20);
    fill(&s);
    int64_t rev = mvcc_revision(s.m);
    assert_int_equal(mvcc_freeze(s.m, &frozen), 0);
    struct mvcc_stats stats;
    mvcc_stats(frozen, &stats);
    assert_int_equal(stats.puts, FOLDER); /* counters in /metrics never fall */
    assert_int_equal(pthread_create(&thread, NULL, delete_folder, &s), 0);
    while (pthread_tryjoin_np(thread, NULL) != 0) {
        assert_int_equal(count(frozen, &a), FOLDER);
        assert_int_equal(mvcc_get(frozen, SLICE_LIT("f/7"), 0, &kv), 0);
        assert_int_equal(mvcc_revision(frozen), rev);
        assert_int_equal(db_reserve(s.db, 1000), 0);
        uint64_t in_use = db_size_in_use(s.db); /* First, because the file may grow meanwhile. */
        assert_true(db_size(s.db) >= in_use);
        assert_int_equal(db_view_begin(s.db, &view), 0);
        db_view_end(s.db, view);
    }
    mvcc_unfreeze(s.m, frozen);
    assert_int_equal(mvcc_revision(s.m), rev + 1);
    assert_int_equal(count(s.m, &a), 0);
    assert_int_equal(db_checkpoint_sync(s.db, &s.e), 0);
    db_checkpoint_end(s.db);
    store_put(&s, SLICE_LIT("f/7"), SLICE_LIT("v"), 0);
    store_reopen(&s);
    assert_int_equal(count(s.m, &a), 1);
    assert_int_equal(store_check(&s), 0);
    arena_deinit(&a);
    store_free(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_delete_is_seen_when_it_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
