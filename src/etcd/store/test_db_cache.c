/* The kernel's page cache is replaced by an array, which the tests set. */
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>

#include "base/rng.h"
#include "etcd/store/db_cache.h"
#include "etcd/store/db_internal.h"
#include "etcd/store/rows.h"
#include "etcd/store/store_fixture.h"

#define KEYS 20000

static uintptr_t map;
static bool absent[1 << 16];
static unsigned calls, touches;

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    assert_false(absent[offset / getpagesize()]);
    touches++;
    return 1;
}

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
    /* A later put of this key will link to this large version. */
    store_put(&s, key_of(0), slice_of(large, sizeof large), 0);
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

    if (prctl(PR_GET_SECCOMP) < 0) {
        print_message("the emulator has no seccomp\n");
        skip();
    }
    assert_true(page_cache_is_supported());
    const pid_t child = fork();
    if (child == 0)
        _exit(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
              prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) < 0 || page_cache_is_supported());
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
}

static void neighbouring_misses_are_joined_up_to_a_limit(void **state)
{
    const struct page_run added[] = {{10, 2}, {10, 2}, {11, 1},    {12, 62},
                                     {74, 1}, {9, 1},  {100, 958}, {5000, 1}};
    const struct page_run wanted[] = {{10, 64}, {74, 1}, {9, 1}, {100, 958}};
    struct page_misses m = {0};

    for (size_t i = 0; i < ARRAY_LEN(added); i++)
        page_misses_add(&m, added[i]);
    assert_int_equal(m.count, ARRAY_LEN(added));
    assert_int_equal(m.n, ARRAY_LEN(wanted));
    assert_memory_equal(m.runs, wanted, sizeof wanted);
    page_misses_clear(&m);
    for (uint64_t i = 0; i <= PAGE_MISSES_MAX; i++)
        page_misses_add(&m, (struct page_run){2 * i, 1});
    assert_int_equal(m.n, PAGE_MISSES_MAX);
}

static void answers_expire_early_for_50_ticks_after_a_miss(void **state)
{
    const uint64_t page = (uint64_t)getpagesize();
    cleanup_free struct page_cache *c = page_cache_new(0, 70 * page);
    struct page_misses m = {0};

    map = 0;
    memset(absent, false, sizeof absent);
    absent[66] = true;
    assert_true(page_cache_has(c, 0, 66 * page, &m));
    assert_false(page_cache_has(c, 65 * page, 3 * page, &m));
    assert_true(m.n == 1 && m.runs[0].first == 66 && m.runs[0].n == 2);
    absent[1] = absent[65] = true;
    assert_true(page_cache_has(c, page, 1, &m));
    assert_false(page_cache_has(c, 66 * page, 1, &m)); /* This notices that page 65 has gone. */
    assert_false(page_cache_has(c, page, 1, &m));
    for (int ticks = 0; ticks < 52; ticks++) {
        assert_int_equal(page_cache_expire(c), ticks < 50);
        page_cache_tick(c);
    }
}

/* --- In the following tests, touching a page that is not cached is a segmentation fault. --- */

#define COLD_KEYS 600

static struct store cold;
static int rounds; /* the rounds that the last UNTIL_CACHED has taken */

/* Even the short keys are fairly long, so that few of them make a tree of three levels. */
static struct slice cold_key(unsigned i, size_t bytes)
{
    uint8_t *key = memset(arena_alloc(&cold.arena, bytes), 'k', bytes);

    put_be32(key + 1, i);
    return slice_of(key, bytes);
}

static struct slice short_key(unsigned i)
{
    return cold_key(i, 300);
}

static void protect_absent_pages(void)
{
    const size_t size = (size_t)getpagesize();

    assert_int_equal(mprotect((void *)map, db_size(cold.db), PROT_NONE), 0);
    for (size_t i = 0; i < db_size(cold.db) / size; i++)
        if (i < 2 || !absent[i]) /* Each transaction begins by reading the roots. */
            assert_int_equal(mprotect((void *)(map + i * size), size, PROT_READ), 0);
}

static void unprotect_pages(void)
{
    assert_int_equal(mprotect((void *)map, db_size(cold.db), PROT_READ), 0);
}

static bool fetch_cold(void)
{
    const bool any = fetch(mvcc_misses(cold.m));

    if (any)
        protect_absent_pages();
    return any;
}

static void commit_cold(void)
{
    assert_int_equal(mvcc_flush(cold.m), 0);
    unprotect_pages();
    store_checkpoint(&cold);
}

static void commit_and_evict(void)
{
    commit_cold();
    evict(&cold);
    protect_absent_pages();
}

/* Each short key has three versions, and shares a lease with 9 neighbours. The keys 100 to 139 have
 * large values. A long key follows every fifth. */
static int setup_cold(void **state)
{
    static const uint8_t large[9000];
    const struct slice value = slice_of(large, sizeof large);

    store_new(&cold);
    for (unsigned n = 0; n < 3 * COLD_KEYS; n++) {
        const unsigned i = n % COLD_KEYS;
        store_put(&cold, short_key(i), i >= 100 && i < 140 ? value : SLICE_EMPTY, 1 + i / 10);
    }
    for (unsigned i = 0; i < COLD_KEYS; i += 5)
        store_put(&cold, cold_key(i, 1000), SLICE_EMPTY, 0);
    for (int64_t id = 1; id < 1000; id++)
        assert_int_equal(mvcc_lease_put(cold.m, &(struct mvcc_lease){id, 60}), 0);
    assert_int_equal(mvcc_meta_put(cold.m, "large", value), 0);
    for (unsigned i = 0; i < 20; i++)
        assert_int_equal(rows_put(cold.m, short_key(i), &value, 1), 0);
    store_drain(&cold);
    store_checkpoint(&cold);
    mvcc_set_nonblocking(cold.m, true);
    map = cold.db->map;
    commit_and_evict();
    return 0;
}

static int teardown_cold(void **state)
{
    commit_cold();
    assert_int_equal(store_check(&cold), 0);
    store_free(&cold);
    return 0;
}

/* Repeats a probe or a read, as the event loop does, until it misses no page. */
#define UNTIL_CACHED(statement)                                                                    \
    for (rounds = 0; rounds == 0 || fetch_cold(); rounds++) {                                      \
        assert_true(rounds < 99);                                                                  \
        mvcc_allow(cold.m, 100000);                                                                \
        statement;                                                                                 \
        mvcc_allow_all(cold.m, false);                                                             \
    }

static void prepare_cold_write(void)
{
    commit_and_evict();
    while (!mvcc_may_write(cold.m))
        assert_true(fetch_cold());
}

static int count_event(void *ctx, const struct mvcc_event *ev)
{
    ++*(size_t *)ctx;
    return 0;
}

static void reads_touch_only_cached_pages(void **state)
{
    const struct mvcc_range page = {short_key(100), short_key(590), .limit = 48};
    struct mvcc_range_result res;
    struct slice *keys;
    size_t n = 0;
    int r = 0;

    UNTIL_CACHED(r = mvcc_range(cold.m, &page, &cold.arena, &res));
    assert_true(r == 0 && res.n == 48 && res.count == 588);
    commit_and_evict();
    UNTIL_CACHED(r = mvcc_lease_keys(cold.m, 12, &cold.arena, &keys, &n));
    assert_true(r == 0 && n == 10);
    assert_in_range(rounds, 2, 10); /* There are few rounds, because each asks for many values. */
    commit_and_evict();
    UNTIL_CACHED(n = 0; r = mvcc_events(cold.m, 2, 501, count_event, &n));
    assert_true(r == 0 && n == 500);
    assert_in_range(rounds, 2, 20);
}

static void put_cold(struct slice key, int64_t lease)
{
    prepare_cold_write();
    UNTIL_CACHED(mvcc_probe_write(cold.m, key, lease));
    store_put(&cold, key, SLICE_LIT("new"), lease);
}

static void probed_writes_touch_only_cached_pages(void **state)
{
    struct mvcc_kv kv;
    size_t bytes;

    mvcc_probe_read(cold.m, SLICE_EMPTY);
    mvcc_probe_write(cold.m, SLICE_EMPTY, 0);
    assert_false(fetch_cold());
    UNTIL_CACHED(mvcc_probe_read(cold.m, short_key(120)));
    assert_int_equal(mvcc_get(cold.m, short_key(120), 0, &kv), 0);
    put_cold(short_key(120), 55);
    put_cold(cold_key(300, 1000), 0);
    put_cold(cold_key(301, 2000), 0);
    prepare_cold_write();
    assert_int_equal(mvcc_meta_delete(cold.m, "large"), 0);
    assert_int_equal(rows_delete(cold.m, short_key(19), &bytes), 0);
    assert_int_equal(bytes, 9000);
    UNTIL_CACHED(mvcc_probe_lease(cold.m, 500));
    assert_int_equal(mvcc_lease_delete(cold.m, 500), 0);
}

static int drain_step(struct mvcc *m, size_t unused)
{
    return mvcc_drain_step(m);
}

static void finish_cold(int (*step)(struct mvcc *m, size_t n))
{
    commit_and_evict();
    for (int r; (r = step(cold.m, 100)) != 0;)
        assert_int_equal(r, fetch_cold() ? -EWOULDBLOCK : 1);
}

static void upkeep_touches_only_cached_pages(void **state)
{
    int64_t n;

    prepare_cold_write();
    UNTIL_CACHED(mvcc_probe_tombstone(cold.m, short_key(130), short_key(230)));
    assert_int_equal(mvcc_tombstone_range(cold.m, short_key(130), short_key(230), &n), 0);
    assert_int_equal(n, 120);
    put_cold(short_key(200), 0);
    put_cold(short_key(400), 0);
    finish_cold(mvcc_expand_step);
    finish_cold(drain_step);
    commit_cold();
    assert_true(fetch(mvcc_upkeep_misses(cold.m))); /* The old journal waits for its pages. */
    assert_int_equal(mvcc_compact(cold.m, mvcc_revision(cold.m)), 0);
    finish_cold(mvcc_compact_step);
    assert_int_equal(mvcc_key_count(cold.m), 601);
}

static void a_frozen_store_reads_its_own_commit_while_the_writer_may_block(void **state)
{
    struct mvcc *writer = cold.m;
    struct mvcc_kv kv;

    assert_int_equal(mvcc_freeze(writer, &cold.m), 0);
    assert_true(mvcc_may_write(writer));
    unprotect_pages();
    mvcc_write_begin(writer, &cold.arena);
    assert_int_equal(mvcc_put(writer, short_key(120), SLICE_EMPTY, 0, NULL), 0);
    mvcc_write_end(writer, NULL, NULL);
    assert_int_equal(mvcc_flush(writer), 0);
    commit_and_evict();
    UNTIL_CACHED((void)mvcc_get(cold.m, short_key(120), 0, &kv));
    assert_int_equal(kv.value.n, 9000);
    mvcc_unfreeze(writer, cold.m);
    cold.m = writer;
    UNTIL_CACHED((void)mvcc_get(cold.m, short_key(120), 0, &kv));
    assert_int_equal(kv.version, 4);
}

static size_t cached_pages(void)
{
    size_t n = 0;

    for (size_t i = 0; i < db_size(cold.db) / (size_t)getpagesize(); i++)
        n += !absent[i];
    return n;
}

static void fetch_key(unsigned i, enum db_reach reach)
{
    while (!db_key_is_cached(cold.db, DB_INDEX, short_key(i), reach, mvcc_misses(cold.m)))
        assert_true(fetch_cold());
}

static void a_reach_covers_a_path_or_the_records_on_both_sides(void **state)
{
    MDB_cursor *c;
    MDB_stat st;

    fetch_key(300, DB_REACH_KEY);
    assert_int_equal(mdb_stat(db_txn(cold.db), db_dbi(cold.db, DB_INDEX), &st), 0);
    assert_int_equal(cached_pages(), 1 + st.ms_depth);
    assert_false(
        db_key_is_cached(cold.db, DB_INDEX, short_key(0), DB_REACH_KEY, mvcc_misses(cold.m)));
    for (unsigned i = 1; i < 150; i++) {
        MDB_val key = {300, (void *)(uintptr_t)short_key(i).p}, value;
        page_misses_clear(mvcc_misses(cold.m));
        evict(&cold);
        fetch_key(i, DB_REACH_NEIGHBORS);
        assert_in_range(cached_pages(), 2 + st.ms_depth, 3 * st.ms_depth - 1);
        assert_int_equal(mdb_cursor_open(db_txn(cold.db), db_dbi(cold.db, DB_INDEX), &c), 0);
        assert_int_equal(mdb_cursor_get(c, &key, &value, MDB_SET), 0);
        for (int move = 0; move < 3; move++)
            assert_int_equal(mdb_cursor_get(c, &key, &value, move ? MDB_NEXT : MDB_PREV), 0);
        mdb_cursor_close(c);
    }
}

static void the_pages_of_every_write_are_touched_once_a_tick(void **state)
{
    prepare_cold_write();
    touches = 0;
    assert_true(mvcc_may_write(cold.m));
    assert_int_equal(touches, 0);
    db_cache_tick(cold.db);
    assert_true(mvcc_may_write(cold.m));
    assert_in_range(touches, cached_pages() - 8, cached_pages());
}

static void an_eviction_after_a_miss_is_noticed_without_a_tick(void **state)
{
    struct mvcc_kv kv;

    for (int i = 0; i < 2; i++) {
        UNTIL_CACHED((void)mvcc_get(cold.m, short_key(7), 0, &kv));
        assert_int_equal(kv.version, 3);
        assert_true(rounds > 1);
        memset(absent, true, sizeof absent);
        protect_absent_pages();
    }
    mvcc_probe_lease(cold.m, 1);
    mvcc_allow(cold.m, 1);
    mvcc_allow_all(cold.m, false);
    assert_int_equal(mvcc_misses(cold.m)->count, 0);
}

static void a_store_that_may_block_probes_nothing_and_clears_its_journal(void **state)
{
    MDB_stat st;

    unprotect_pages();
    for (unsigned i = 0; i < 30; i++)
        store_put(&cold, short_key(i), SLICE_EMPTY, 0);
    finish_cold(drain_step);
    commit_and_evict();
    assert_false(mvcc_may_write(cold.m));
    mvcc_set_nonblocking(cold.m, false);
    mvcc_probe_read(cold.m, short_key(1));
    mvcc_probe_write(cold.m, short_key(1), 1);
    mvcc_probe_lease(cold.m, 1);
    mvcc_probe_tombstone(cold.m, short_key(1), short_key(2));
    assert_false(fetch_cold());
    unprotect_pages();
    commit_cold();
    assert_int_equal(mdb_stat(db_txn(cold.db), db_dbi(cold.db, DB_JOURNAL), &st), 0);
    assert_int_equal(st.ms_entries, 0);
}

int main(void)
{
#define COLD(f) cmocka_unit_test_setup_teardown(f, setup_cold, teardown_cold)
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
        cmocka_unit_test(answers_expire_early_for_50_ticks_after_a_miss),
        cmocka_unit_test(neighbouring_misses_are_joined_up_to_a_limit),
        COLD(reads_touch_only_cached_pages),
        COLD(probed_writes_touch_only_cached_pages),
        COLD(upkeep_touches_only_cached_pages),
        COLD(a_frozen_store_reads_its_own_commit_while_the_writer_may_block),
        COLD(a_reach_covers_a_path_or_the_records_on_both_sides),
        COLD(the_pages_of_every_write_are_touched_once_a_tick),
        COLD(an_eviction_after_a_miss_is_noticed_without_a_tick),
        COLD(a_store_that_may_block_probes_nothing_and_clears_its_journal),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
