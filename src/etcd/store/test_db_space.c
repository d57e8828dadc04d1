/* The room that the store asks of the disk and of memory, and the pace of its reads. This program
 * replaces the functions of the C library that are concerned. */
#include "etcd/store/sample_testing.h"

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>

#include "base/clock.h"
#include "etcd/store/db_defrag.h"
#include "etcd/store/pace.h"
#include "etcd/store/spill.h"

#define MIB ((uint64_t)1 << 20)
#define GIB ((uint64_t)1 << 30)

static struct store s;
static struct {
    uint64_t disk_bytes, free_bytes;
    int errors[2]; /* The next calls of fallocate fail with these errno values. */
    uint64_t reserved_end;
    unsigned write_backs;
    uint64_t written_bytes;
    int sync_error, write_back_error, populate_error;
    uint64_t advised_bytes, populated_bytes, released_bytes;
    unsigned releases;
    uint64_t slept_ns, faults, blocks;
} os;
static uint64_t now_ns = 100 * NS_PER_S;

static int result_of(int error)
{
    errno = error;
    return error ? -1 : 0;
}

int fstatvfs(int fd, struct statvfs *buf)
{
    *buf = (struct statvfs){.f_frsize = 1, .f_blocks = os.disk_bytes, .f_bavail = os.free_bytes};
    return 0;
}

int statvfs(const char *file, struct statvfs *buf)
{
    return fstatvfs(-1, buf);
}

int fallocate(int fd, int mode, off_t offset, off_t len)
{
    const int error = os.errors[0];

    os.errors[0] = os.errors[1];
    os.errors[1] = 0;
    if (!error)
        os.reserved_end = (uint64_t)(offset + len);
    return result_of(error);
}

int sync_file_range(int fd, off_t offset, off_t count, unsigned flags)
{
    os.write_backs++;
    os.written_bytes += (uint64_t)count;
    return result_of(os.write_back_error);
}

int fdatasync(int fildes)
{
    return result_of(os.sync_error);
}

int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    os.advised_bytes += (uint64_t)len;
    return 0;
}

int madvise(void *addr, size_t len, int advice)
{
    if (advice == MADV_POPULATE_READ) {
        os.populated_bytes += len;
        return result_of(os.populate_error);
    }
    assert_int_equal(syscall(SYS_madvise, addr, len, advice), 0);
    os.releases += advice == MADV_DONTNEED;
    *(advice == MADV_DONTNEED ? &os.released_bytes : &os.advised_bytes) += len;
    return 0;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    *tp = (struct timespec){(time_t)(now_ns / NS_PER_S), (long)(now_ns % NS_PER_S)};
    return 0;
}

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    const uint64_t ns =
        (uint64_t)requested_time->tv_sec * NS_PER_S + (uint64_t)requested_time->tv_nsec;

    os.slept_ns += ns;
    now_ns += ns;
    return 0;
}

int getrusage(__rusage_who_t who, struct rusage *usage)
{
    *usage = (struct rusage){.ru_majflt = (long)os.faults, .ru_inblock = (long)os.blocks};
    return 0;
}

static int setup(void **state)
{
    store_new(&s);
    memset(&os, 0, sizeof os);
    os.free_bytes = 100 * GIB;
    return 0;
}

static int teardown(void **state)
{
    store_free(&s);
    return 0;
}

static void put_mebibytes(unsigned n)
{
    static uint8_t value[MIB];

    for (unsigned i = 0; i < n; i++) {
        store_put(&s, slice_of(&i, sizeof i), slice_of(value, sizeof value), 0);
        arena_reset(&s.arena);
    }
    store_checkpoint(&s);
}

static void the_mapping_holds_the_disk(void **state)
{
    static const uint64_t cases[][2] = {
        {GIB, 16 * GIB}, {16 * GIB, 16 * GIB}, {17 * GIB, 32 * GIB}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        os.disk_bytes = cases[i][0];
        assert_int_equal(db_map_bytes(&(struct db_conf){s.path, DB_MAP_DISK}), cases[i][1]);
    }
    assert_int_equal(db_map_bytes(&(struct db_conf){s.path, 20 * GIB}), 20 * GIB);
}

static void a_reservation_takes_what_the_file_system_gives(void **state)
{
    /* A change may copy six pages. Its bytes count twice, and 2 MiB are kept spare. */
    const uint64_t needed = db_size(s.db) + 6ULL * s.db->last.page_bytes + 200 + 2 * MIB;
    const struct {
        int errors[2];
        uint64_t free_bytes;
        int result;
        uint64_t end;
    } cases[] = {
        {{0}, 0, 0, needed + 2 * MIB},
        {{EINTR}, 0, 0, needed + 2 * MIB},
        {{ENOSPC}, 0, 0, needed},
        {{ENOSPC, ENOSPC}, 0, ERR_NO_SPACE},
        {{EDQUOT}, 0, ERR_NO_SPACE},
        {{EFBIG}, 0, ERR_NO_SPACE},
        {{EIO}, 0, -EIO},
        {{EOPNOTSUPP, EOPNOTSUPP}, needed - db_size(s.db), 0},
        {{EOPNOTSUPP, EOPNOTSUPP}, needed - db_size(s.db) - 1, ERR_NO_SPACE},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        db_unreserve(s.db);
        memcpy(os.errors, cases[i].errors, sizeof os.errors);
        os.free_bytes = cases[i].free_bytes;
        os.reserved_end = 0;
        assert_int_equal(db_reserve(s.db, 100), cases[i].result);
        assert_int_equal(os.reserved_end, cases[i].end);
        os.errors[0] = EIO; /* What is reserved is not asked for again. */
        assert_int_equal(db_reserve(s.db, 100), cases[i].result ? -EIO : 0);
    }
    assert_int_equal(db_reserve(s.db, FIXTURE_MAP_BYTES), ERR_NO_SPACE);
}

static void the_overhead_is_the_index_and_the_links(void **state)
{
    const uint64_t page = s.db->last.page_bytes;

    /* The only overhead so far is the page of the table of counts. */
    assert_int_equal(db_format_overhead(s.db), page);
    assert_int_equal(mvcc_lease_put(s.m, &(struct mvcc_lease){7, 60}), 0);
    assert_int_equal(rows_put(s.m, S("row"), NULL, 0), 0);
    put_mebibytes(2); /* These puts add a page of the journal, and half a page each for rounding. */
    assert_int_equal(db_format_overhead(s.db), 3 * page + 56);
}

static void changes_are_counted_and_refusals_are_not(void **state)
{
    assert_int_equal(db_put(s.db, DB_V2, S("key"), S("value")), 0);
    assert_int_equal(db_append(s.db, DB_V2, S("before"), S("value")), ERR_DATA_DAMAGED);
    assert_int_equal(db_put(s.db, DB_V2, long_key(512), S("value")), -EINVAL);
    assert_int_equal(db_del(s.db, DB_V2, S("none")), ERR_KEY_NOT_FOUND);
    assert_int_equal(db_del(s.db, DB_V2, S("key")), 0);
    assert_int_equal(db_changes(s.db), 2);
    assert_int_equal(db_change_bytes(s.db), 11);
    assert_int_equal(db_error(MDB_MAP_FULL), ERR_NO_SPACE);
    assert_int_equal(db_error(ENOSPC), ERR_NO_SPACE);
    assert_int_equal(db_error(EDQUOT), ERR_NO_SPACE);
}

static void a_defragmentation_announces_its_copy_and_writes_it_in_steps(void **state)
{
    MDB_txn *view;

    put_mebibytes(5);
    os.free_bytes = db_size_in_use(s.db) + 64 * MIB - 1;
    assert_int_equal(db_defrag_begin(s.db), -ENOSPC);
    os.free_bytes++;
    assert_int_equal(db_defrag_begin(s.db), 0);
    db_defrag_abort(s.db);
    assert_int_equal(db_defrag_begin(s.db), 0);
    assert_true(db_defrag_running(s.db));
    assert_int_equal(db_copy_fits(s.db, 1), -ENOSPC);
    assert_int_equal(db_view_begin(s.db, &view), 0);
    s.db->sync = s.db->random_reads = true;
    os.released_bytes = 0;
    assert_int_equal(db_defrag_copy(s.db, view, &s.e), 0);
    assert_int_equal(os.write_backs, 3);
    assert_int_equal(os.released_bytes, db_size(s.db));
    assert_in_range(os.advised_bytes, 6 * MIB, 7 * MIB);
    assert_int_equal(db_copy_fits(s.db, 1), 0);
    db_note_key(s.db, DB_META, S("state"), 10);
    assert_int_equal(db_defrag_backlog(s.db), 266);
    assert_int_equal(db_defrag_next(s.db), 0);
    assert_int_equal(db_defrag_backlog(s.db), 0);
    db_views_stop(s.db);
    assert_int_equal(db_defrag_copy(s.db, view, &s.e), ERR_STOPPED);
    db_view_end(s.db, view);
}

static void a_failed_write_on_a_full_disk_is_a_lack_of_space(void **state)
{
    s.db->sync = true;
    os.write_back_error = EIO;
    assert_int_equal(db_compact_file(s.db, &s.e), -EIO);
    os.free_bytes = 0;
    assert_int_equal(db_compact_file(s.db, &s.e), ERR_NO_SPACE);
}

static void a_walk_over_all_versions_releases_what_it_has_read(void **state)
{
    struct mvcc_versions *walk;
    struct mvcc_version v;

    put_mebibytes(18);
    os.released_bytes = os.releases = 0;
    s.db->random_reads = true;
    assert_int_equal(mvcc_versions_new(s.db, db_txn(s.db), true, &walk, &s.e), 0);
    while (mvcc_versions_next(walk, &v) > 0)
        assert_int_equal(v.kv.value.n, MIB);
    mvcc_versions_free(walk);
    assert_int_equal(os.releases, 1);
    assert_in_range(os.released_bytes, 15 * MIB, 17 * MIB);
    assert_in_range(os.advised_bytes, 18 * MIB, 20 * MIB);
}

static void a_sort_releases_what_it_has_read(void **state)
{
    cleanup_spill struct spill *spill = spill_new(s.dir, MIB);
    struct slice key, value;

    for (size_t i = 0; i < 5000; i++)
        assert_int_equal(spill_add(spill, SLICE_EMPTY, long_key(2000)), 0);
    while (spill_next(spill, &key, &value) > 0)
        assert_int_equal(value.n, 2000);
    assert_int_equal(os.releases, 1);
}

static void a_start_asks_for_the_journal_ahead(void **state)
{
    store_put(&s, S("a"), S("1"), 0);
    store_reopen(&s);
    assert_int_equal(os.advised_bytes, getpagesize());
}

static void a_fetch_asks_for_all_runs_and_waits_for_each(void **state)
{
    const uint64_t page = (uint64_t)getpagesize(), last = db_size(s.db) / page - 1;
    const struct page_run runs[] = {{0, 2}, {last, 1}, {last + 1, 1}};
    cleanup_close int fd = db_dup(s.db);

    assert_int_equal(page_cache_fetch(fd, runs, 2), 0);
    assert_int_equal(os.advised_bytes, 3 * page);
    assert_int_equal(os.populated_bytes, 3 * page);
    assert_int_equal(page_cache_fetch(-1, runs, 2), -EBADF);
    os.populate_error = EFAULT;
    assert_int_equal(page_cache_fetch(fd, runs, 2), -EIO);
    os.populate_error = EINVAL; /* An old kernel lacks MADV_POPULATE_READ. */
    assert_int_equal(page_cache_fetch(fd, runs, 2), 0);
    assert_int_equal(page_cache_fetch(fd, runs, 3), -EIO);
}

/* Reads 16 records in that time, and returns how many microseconds the reader had to sleep. */
static uint64_t sleep_for_sample(uint64_t faults, uint64_t ns)
{
    os.slept_ns = 0;
    os.faults += faults;
    now_ns += ns;
    for (int i = 0; i < 16; i++)
        pace_mapped_read();
    return os.slept_ns / 1000;
}

static void after_a_stall_bulk_reads_make_1500_operations_a_second(void **state)
{
    const struct page_run runs[PAGE_RUNS_BULK] = {{0, 1}, {0, 1}, {0, 1}, {0, 1}, {0, 1}};

    /* A sample this slow means that the thread had other work, so it causes no sleep. */
    assert_int_equal(sleep_for_sample(1, 2 * NS_PER_S), 0);
    assert_int_equal(sleep_for_sample(30, NS_PER_MS), 0);
    assert_int_equal(sleep_for_sample(1, 100 * NS_PER_MS), 0);
    /* 30 operations should take 20 ms. Of those, 1 ms has passed, and 5 ms are allowed as a
     * burst. */
    os.blocks = 10 * PACE_OP_BYTES / 512;
    assert_int_equal(sleep_for_sample(20, NS_PER_MS), 14000);
    assert_int_equal(sleep_for_sample(30, 1000), 0); /* These records were cached. */
    assert_int_equal(page_cache_fetch(s.db->fd, runs, PAGE_RUNS_BULK - 1), 0);
    assert_int_equal(os.slept_ns, 0);
    assert_int_equal(page_cache_fetch(s.db->fd, runs, PAGE_RUNS_BULK), 0);
    assert_in_range(os.slept_ns / 1000, 3300, 3333);
    _Alignas(DB_READ_STEP) uint8_t buffer[PACE_OP_BYTES];
    put_mebibytes(1);
    os.slept_ns = 0;
    assert_int_equal(db_read_copy(s.db, &s.db->last, buffer, PACE_OP_BYTES, 0), 0);
    assert_in_range(os.slept_ns / 1000, 660, 666);
    now_ns += 20 * NS_PER_S;
    const uint64_t calm_ns = now_ns;
    assert_int_equal(pace_wait(PACE_READ, 1000, calm_ns), calm_ns);
}

static void a_stall_sets_a_share_of_the_last_second_as_the_limit(void **state)
{
    static const struct {
        uint64_t ops, began_ms, ended_ms, wait_ms;
    } steps[] = {
        {500, 0, 1, 0},
        {9998, 5000, 5001, 0},
        /* This stall sets a limit of 6,000 operations a second, after a rate of 10,000. */
        {2, 5979, 6000, 0},
        {600, 6000, 6000, 95},
        {600, 6000, 6000, 195},
        {900, 16000, 16000, 95},
        {900, 26000, 26000, 0},
    };
    struct pace p = {0};

    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        assert_int_equal(pace_count(&p, steps[i].ops, steps[i].began_ms * NS_PER_MS,
                                    steps[i].ended_ms * NS_PER_MS),
                         steps[i].wait_ms * NS_PER_MS);
}

static void read_ahead_grows_with_a_scan_and_ends_at_a_gap(void **state)
{
    static const struct {
        uint64_t at_kib, kib, asked_kib;
    } reads[] = {{50000, 12, 0}, {50012, 4, 16}, {50016, 4, 0},    {50020, 4, 16},
                 {50088, 4, 28}, {50157, 4, 0},  {40000, 300, 300}};

    s.db->random_reads = true;
    for (size_t i = 0; i < ARRAY_LEN(reads); i++) {
        os.advised_bytes = 0;
        db_read_ahead(s.db, DB_V2,
                      slice_of((void *)(s.db->map + (reads[i].at_kib << 10)), reads[i].kib << 10));
        assert_int_equal(os.advised_bytes, reads[i].asked_kib << 10);
    }
}

static void new_pages_are_released_twice_in_steps_of_2_mib(void **state)
{
    put_mebibytes(4);
    assert_int_equal(os.released_bytes, 4 * MIB);
    store_reopen(&s);
    os.released_bytes = 0;
    store_put(&s, S("a"), S("1"), 0);
    store_checkpoint(&s);
    assert_int_equal(os.released_bytes, 0);
    put_mebibytes(2);
    assert_in_range(os.released_bytes, 4 * MIB, 4 * MIB + MIB / 4);
    os.released_bytes = 0;
    db_pages_release(s.db);
    db_pages_release_around(s.db, &os);
    assert_int_equal(os.released_bytes, 0);
}

/* Makes a descending list of n page numbers, `step` apart, as a free list would have. */
static void list_pages(struct buf *out, uint64_t n, uint64_t step)
{
    uint8_t raw[8];

    buf_init(out, SIZE_MAX);
    while (n-- > 0) {
        put_le64(raw, 10 + n * step);
        assert_int_equal(buf_append(out, raw, sizeof raw), 0);
    }
}

static void reused_pages_are_written_in_batches_of_24_runs_or_256_pages(void **state)
{
    static const struct {
        uint64_t free_before, free_after, step, batches, span;
    } cases[] = {{127, 0, 2, 0, 0},
                 {128, 0, 2, 5, 47},
                 {228, 100, 2, 5, 47},
                 {228, 101, 2, 0, 0},
                 {600, 0, 1, 2, 256}};

    /* Without sync_file_range there is no failure, since the sync that follows is enough. */
    os.write_back_error = ENOSYS;
    s.db->hurried = false;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        os.written_bytes = os.write_backs = 0;
        list_pages(&s.db->free_before, cases[i].free_before, cases[i].step);
        list_pages(&s.db->free_after, cases[i].free_after, cases[i].step);
        assert_int_equal(db_write_reused(s.db), 0);
        assert_int_equal(os.write_backs, cases[i].batches);
        assert_int_equal(os.written_bytes,
                         cases[i].batches * cases[i].span * s.db->last.page_bytes);
    }
}

static void free_pages_are_room_once_no_view_shows_them(void **state)
{
    MDB_txn *view;

    put_mebibytes(6);
    assert_int_equal(db_view_begin(s.db, &view), 0);
    store_delete(&s, S("\0"), S("\0"));
    for (int commits = 0; commits < 2; commits++) {
        store_compact_all(&s, store_put(&s, S("a"), S("1"), 0));
        store_checkpoint(&s);
    }
    s.db->map_bytes = db_size(s.db);
    assert_int_equal(db_reserve(s.db, 1), ERR_NO_SPACE);
    db_view_end(s.db, view);
    assert_int_equal(db_reserve(s.db, 1), 0);
    assert_int_equal(db_reserve(s.db, MIB), ERR_NO_SPACE);
}

/* The store pretends to have 100,000 pages, of which 1,000 hold keys. */
static void a_reservation_covers_the_pages_that_upkeep_may_copy(void **state)
{
    static const struct {
        int (*reserve)(struct db *db, uint64_t bytes);
        uint64_t free_copies, leased_keys, pages;
    } cases[] = {
        {db_reserve, 8, 0, 3000 + 8192},
        {db_reserve_with_copy, 7, 0, 100000},
        {db_reserve_with_copy, 8, 100, 8192 + 600},
        {db_reserve_with_copy, 8, 10000, 3000 + 8192 + 2000},
    };

    s.db->map_bytes = 100 * GIB;
    s.db->last.last_page = 99999;
    s.db->key_pages = 1000;
    s.db->changes = 100000;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        s.db->leased_keys = cases[i].leased_keys;
        os.free_bytes = cases[i].free_copies * db_size(s.db);
        db_note_free_space(s.db);
        db_unreserve(s.db);
        assert_int_equal(cases[i].reserve(s.db, 0), 0);
        assert_int_equal(os.reserved_end,
                         (100000 + cases[i].pages) * s.db->last.page_bytes + 4 * MIB);
    }
}

static int copy_round(void)
{
    MDB_txn *view;

    s.db->sync = false;
    store_checkpoint(&s);
    s.db->sync = true;
    os.write_backs = 0;
    assert_int_equal(db_defrag_next(s.db), 0);
    assert_int_equal(db_view_begin(s.db, &view), 0);
    const int r = db_defrag_copy(s.db, view, &s.e);
    db_view_end(s.db, view);
    return r;
}

static void later_rounds_commit_in_steps_and_notice_a_lost_change(void **state)
{
    MDB_val unnoted = {1, &os};

    assert_int_equal(db_defrag_begin(s.db), 0);
    assert_int_equal(copy_round(), 0);
    for (int i = 0; i < 2000; i++)
        db_note_key(s.db, DB_META, S("state"), 0);
    assert_int_equal(copy_round(), 0);
    assert_int_equal(os.write_backs, 2);
    put_mebibytes(2);
    assert_int_equal(copy_round(), 0);
    assert_int_equal(os.write_backs, 2);
    assert_int_equal(mdb_put(db_txn(s.db), db_dbi(s.db, DB_V2), &unnoted, &unnoted, 0), 0);
    mvcc_set_applied(s.m, 1, 1);
    assert_int_equal(copy_round(), ERR_DATA_DAMAGED);
}

static void a_rewritten_file_keeps_its_owner(void **state)
{
    struct stat before, after;

    (void)!fchown(s.db->fd, 1, 1); /* Only root can give the file away. */
    assert_int_equal(stat(s.path, &before), 0);
    assert_int_equal(db_compact_file(s.db, &s.e), 0);
    assert_int_equal(stat(s.path, &after), 0);
    assert_int_equal(after.st_uid, before.st_uid);
    assert_int_equal(after.st_gid, before.st_gid);
}

static void a_start_that_cannot_finish_a_delete_names_the_full_disk(void **state)
{
    struct mvcc *second;
    int64_t n;

    store_put(&s, S("a"), S("1"), 0);
    assert_int_equal(mvcc_tombstone_range(s.m, S("a"), S("b"), &n), 0);
    store_checkpoint(&s);
    s.db->sync = true;
    os.free_bytes = 0;
    os.sync_error = EIO;
    assert_int_equal(mvcc_open(s.db, &second, &s.e), ERR_NO_SPACE);
    assert_non_null(strstr(s.e.msg, "no space left on the disk to finish a delete"));
}

/* Asserts that a call takes the lock. An error-checking mutex refuses its owner at once, so such a
 * call does not block, and ends up releasing the test's lock. */
#define ASSERT_LOCKS(call)                                                                         \
    do {                                                                                           \
        assert_int_equal(pthread_mutex_lock(&s.db->lock), 0);                                      \
        (void)(call);                                                                              \
        assert_int_equal(pthread_mutex_unlock(&s.db->lock), EPERM);                                \
    } while (0)

static void what_the_loop_shares_with_a_writing_thread_is_locked(void **state)
{
    struct page_misses misses = {0};
    MDB_txn *view;

    s.db->lock = (pthread_mutex_t)PTHREAD_ERRORCHECK_MUTEX_INITIALIZER_NP;
    ASSERT_LOCKS(db_note_commit(s.db));
    ASSERT_LOCKS(db_write_is_cached(s.db, &misses));
    ASSERT_LOCKS(db_size(s.db));
    ASSERT_LOCKS(db_size_in_use(s.db));
    ASSERT_LOCKS(db_reserve(s.db, 1));
    ASSERT_LOCKS(db_reserve_with_copy(s.db, 1));
    ASSERT_LOCKS(db_note_free_space(s.db));
    ASSERT_LOCKS(db_view_begin(s.db, &view));
    ASSERT_LOCKS(db_view_end(s.db, view));
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(the_mapping_holds_the_disk),
        T(a_reservation_takes_what_the_file_system_gives),
        T(the_overhead_is_the_index_and_the_links),
        T(changes_are_counted_and_refusals_are_not),
        T(a_defragmentation_announces_its_copy_and_writes_it_in_steps),
        T(a_failed_write_on_a_full_disk_is_a_lack_of_space),
        T(a_walk_over_all_versions_releases_what_it_has_read),
        T(a_sort_releases_what_it_has_read),
        T(a_start_asks_for_the_journal_ahead),
        T(a_fetch_asks_for_all_runs_and_waits_for_each),
        T(after_a_stall_bulk_reads_make_1500_operations_a_second),
        T(a_stall_sets_a_share_of_the_last_second_as_the_limit),
        T(read_ahead_grows_with_a_scan_and_ends_at_a_gap),
        T(new_pages_are_released_twice_in_steps_of_2_mib),
        T(reused_pages_are_written_in_batches_of_24_runs_or_256_pages),
        T(free_pages_are_room_once_no_view_shows_them),
        T(a_reservation_covers_the_pages_that_upkeep_may_copy),
        T(later_rounds_commit_in_steps_and_notice_a_lost_change),
        T(a_rewritten_file_keeps_its_owner),
        T(a_start_that_cannot_finish_a_delete_names_the_full_disk),
        T(what_the_loop_shares_with_a_writing_thread_is_locked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
