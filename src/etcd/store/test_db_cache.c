/* The kernel's page cache is replaced by an array, which the tests set. */
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/rng.h"
#include "etcd/store/db_cache.h"
#include "etcd/store/db_internal.h"
#include "etcd/store/store_fixture.h"

#define KEYS 20000

static uintptr_t map;
static bool absent[1 << 16];
static unsigned calls;

int mincore(void *start, size_t len, unsigned char *vec)
{
    const size_t size = (size_t)getpagesize();

    calls++;
    for (size_t i = 0; i < len / size; i++)
        vec[i] = !absent[((uintptr_t)start - map) / size + i];
    return len ? 0 : (int)syscall(SYS_mincore, start, len, vec);
}

/* Returns whether there was anything to fetch. */
static bool fetch(struct page_misses *m)
{
    const bool any = m->n > 0;

    for (size_t i = 0; i < m->n; i++)
        memset(absent + m->runs[i].first, false, m->runs[i].n);
    page_misses_clear(m);
    return any;
}

static struct slice key_of(unsigned i)
{
    static char key[16];

    return slice_of(key, (size_t)snprintf(key, sizeof key, "k/%05u", i * 7919 % KEYS));
}

static void fill(struct store *s)
{
    store_new(s);
    for (unsigned i = 0; i < KEYS; i++)
        store_put(s, key_of(i), SLICE_LIT("old"), 0);
    store_drain(s);
    store_checkpoint(s);
    mvcc_set_nonblocking(s->m, true);
    map = s->db->map;
    memset(absent, false, sizeof absent);
}

static void evict(struct store *s)
{
    memset(absent, true, sizeof absent);
    db_cache_tick(s->db);
}

/* Asks about one page in each of 1,000 groups after a tick, and returns how many are missing. */
static uint64_t count_missing(struct page_cache *c)
{
    struct page_misses misses = {0};

    page_cache_tick(c);
    calls = 0;
    for (uint64_t i = 0; i < 1000; i++)
        (void)page_cache_has(c, i * 64 * (uint64_t)getpagesize(), 1, &misses);
    return misses.count;
}

static void old_answers_are_trusted_only_while_nothing_is_evicted(void **state)
{
    cleanup_free struct page_cache *c = page_cache_new(0, sizeof absent * (size_t)getpagesize());

    assert_int_equal(count_missing(c), 0);
    assert_int_equal(calls, 1000);
    assert_int_equal(count_missing(c), 0);
    assert_int_equal(calls, 128);
    for (size_t group = 50; group < 1000; group += 100)
        absent[group * 64] = true;
    assert_false(page_cache_expire(c));
    assert_int_equal(count_missing(c), 10);
    absent[(size_t)999 * 64] = true;
    assert_true(page_cache_expire(c));
    assert_false(
        page_cache_has(c, (uint64_t)getpagesize() * 999 * 64, 1, &(struct page_misses){0}));
}

static void a_get_fetches_one_page_for_each_level(void **state)
{
    struct store s;
    struct mvcc_kv kv;
    int r = -EWOULDBLOCK, tries = 0;

    fill(&s);
    evict(&s);
    for (; r == -EWOULDBLOCK; tries++) {
        mvcc_allow(s.m, 1000);
        r = mvcc_get(s.m, key_of(5), 0, &kv);
        mvcc_allow_all(s.m, false);
        assert_int_equal(mvcc_misses(s.m)->n, r != 0);
        fetch(mvcc_misses(s.m));
    }
    assert_true(r == 0 && slice_eq(kv.value, SLICE_LIT("old")));
    assert_in_range(tries, 6, 8);
    store_free(&s);
}

static void the_memtable_stays_bounded_if_its_upkeep_gets_no_pages(void **state)
{
    const size_t limit = 64 << 10;
    struct store s;

    fill(&s);
    mvcc_set_memtable_limit(s.m, limit);
    for (unsigned i = 0; i < KEYS; i++) {
        if (i % 100 == 0)
            evict(&s);
        while (mvcc_make_room(s.m) != 0)
            assert_true(fetch(mvcc_misses(s.m)));
        store_put(&s, key_of(i), SLICE_LIT("new"), 0);
        assert_true(mvcc_memtable_bytes(s.m) <= limit * 3 / 2);
    }
    store_reopen(&s);
    assert_int_equal(store_check(&s), 0);
    store_free(&s);
}

static void a_cold_compaction_removes_the_same_records(void **state)
{
    struct store s;
    struct mvcc_stats stats;
    int r, waits = 0;

    fill(&s);
    store_delete(&s, SLICE_LIT("k/05"), SLICE_LIT("k/06"));
    assert_int_equal(mvcc_compact(s.m, store_put(&s, key_of(0), SLICE_LIT("new"), 0)), 0);
    store_checkpoint(&s);
    evict(&s);
    while ((r = mvcc_compact_step(s.m, 100)) != 0) {
        assert_int_equal(r, fetch(mvcc_misses(s.m)) ? -EWOULDBLOCK : 1);
        waits += r < 0;
    }
    mvcc_stats(s.m, &stats);
    assert_int_equal(stats.compacted_keys, 2001);
    assert_in_range(waits, 1, 100); /* The history has some 300 leaves. */
    store_reopen(&s);
    assert_int_equal(store_check(&s), 0);
    store_free(&s);
}

static void an_expansion_ends_although_its_values_do_not_fit_the_cache(void **state)
{
    static const uint8_t large[200000];
    size_t cached_bytes = 0;
    struct store s;
    int64_t deleted;

    store_new(&s);
    for (unsigned i = 0; i < 3 * 50; i++) /* A key's fourth version links to its first. */
        store_put(&s, key_of(i % 50), slice_of(large, i < 50 ? sizeof large : 1), 0);
    assert_int_equal(mvcc_tombstone_range(s.m, SLICE_LIT("k/"), SLICE_LIT("k0"), &deleted), 0);
    store_checkpoint(&s);
    mvcc_set_nonblocking(s.m, true);
    map = s.db->map;
    evict(&s);
    for (int steps = 0; mvcc_expand_step(s.m, MVCC_EXPAND_KEYS) != 0; steps++) {
        assert_true(steps < 200);
        for (size_t i = 0; i < mvcc_misses(s.m)->n; i++)
            cached_bytes += mvcc_misses(s.m)->runs[i].n * (size_t)getpagesize();
        fetch(mvcc_misses(s.m));
        if (cached_bytes > 4 << 20) {
            evict(&s);
            cached_bytes = 0;
        }
    }
    store_reopen(&s);
    assert_int_equal(mvcc_key_count(s.m), 0);
    assert_int_equal(store_check(&s), 0);
    store_free(&s);
}

static void a_put_under_a_range_tombstone_probes_the_links_of_both(void **state)
{
    static const uint8_t large[200000];
    size_t cached_bytes = 0;
    struct store s;
    int64_t deleted;

    store_new(&s);
    store_put(&s, key_of(0), slice_of(large, sizeof large), 0); /* The put will link to this. */
    store_put(&s, key_of(0), SLICE_LIT("small"), 0);
    store_put(&s, SLICE_LIT("other"), SLICE_LIT("small"), 0);
    assert_int_equal(mvcc_tombstone_range(s.m, SLICE_LIT("k/"), SLICE_LIT("k0"), &deleted), 0);
    store_checkpoint(&s);
    mvcc_set_nonblocking(s.m, true);
    map = s.db->map;
    evict(&s);
    do
        mvcc_probe_write(s.m, key_of(0), 0);
    while (fetch(mvcc_misses(s.m)));
    for (size_t i = 0; i < sizeof absent; i++)
        cached_bytes += absent[i] ? 0 : (size_t)getpagesize();
    assert_true(cached_bytes > sizeof large);
    store_free(&s);
}

static void long_keys_probe_half_of_a_block_only_if_they_may_split_it(void **state)
{
    uint8_t key[1000] = {0};
    size_t cached[2] = {0};
    struct store s;
    uint64_t n = 0;

    store_new(&s);
    for (; n < 500; n++) {
        put_be64(key, n);
        store_put(&s, slice_of(key, sizeof key), SLICE_EMPTY, 0);
    }
    store_checkpoint(&s);
    mvcc_set_nonblocking(s.m, true);
    map = s.db->map;
    evict(&s);
    for (size_t round = 0; round < ARRAY_LEN(cached); round++) {
        do {
            for (size_t i = 0; i < (round ? 20 : 1); i++) {
                put_be64(key, n + i);
                mvcc_probe_write(s.m, slice_of(key, sizeof key), 0);
            }
        } while (fetch(mvcc_misses(s.m)));
        for (size_t i = 0; i < sizeof absent; i++)
            cached[round] += !absent[i];
    }
    assert_true(cached[1] > 2 * cached[0]);
    store_free(&s);
}

static void damaged_pages_count_as_cached(void **state)
{
    const uint64_t size = (uint64_t)getpagesize();
    struct page_misses misses = {0};
    struct store s;
    struct rng rng;

    fill(&s);
    rng_seed(&rng, 1);
    for (unsigned round = 0; round < 60; round++) {
        for (uint64_t page = 2; page <= s.db->last.last_page; page++) {
            const uint64_t noise = rng_u64(&rng), at = rng_u64(&rng) % (round % 8 ? size - 2 : 200);
            assert_int_equal(pwrite(s.db->fd, &noise, 2, (off_t)(page * size + at)), 2);
        }
        db_cache_tick(s.db);
        assert_true(db_write_is_cached(s.db, &misses));
        for (unsigned i = 0; i < 500; i++)
            assert_true(db_key_is_cached(s.db, DB_INDEX, key_of(i), DB_REACH_SCAN, &misses));
    }
    store_free(&s);
}

static void a_filter_that_kills_for_mincore_is_noticed(void **state)
{
    struct sock_filter rules[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_mincore, 0, 1),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    const struct sock_fprog filter = {ARRAY_LEN(rules), rules};
    int status = -1;

    assert_true(page_cache_is_supported());
    const pid_t child = fork();
    if (child == 0)
        _exit(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
              prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) < 0 || page_cache_is_supported());
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(old_answers_are_trusted_only_while_nothing_is_evicted),
        cmocka_unit_test(a_get_fetches_one_page_for_each_level),
        cmocka_unit_test(the_memtable_stays_bounded_if_its_upkeep_gets_no_pages),
        cmocka_unit_test(a_cold_compaction_removes_the_same_records),
        cmocka_unit_test(an_expansion_ends_although_its_values_do_not_fit_the_cache),
        cmocka_unit_test(a_put_under_a_range_tombstone_probes_the_links_of_both),
        cmocka_unit_test(long_keys_probe_half_of_a_block_only_if_they_may_split_it),
        cmocka_unit_test(damaged_pages_count_as_cached),
        cmocka_unit_test(a_filter_that_kills_for_mincore_is_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
