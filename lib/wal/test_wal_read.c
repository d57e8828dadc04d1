#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "wal/test_wal_util.h"
#include "wal/wal_read.h"

#define SEGMENT 8192u
static const struct wal_conf small = {.io = &wal_io_system, .segment_bytes = SEGMENT};

static void write_entries(struct wal *w, uint64_t term, uint64_t first, uint64_t last, size_t n)
{
    cleanup_buf struct buf frame;
    struct err e = {0};

    buf_init(&frame, WAL_FRAME_BYTES_MAX);
    wal_frame_begin(&frame);
    for (uint64_t i = first; i <= last; i++)
        test_frame_entry(&frame, term, i, n);
    assert_int_equal(wal_prepare_spare(w, &e), 0);
    assert_int_equal(wal_write(w, &frame, last, &e), 0);
}

static void check(const struct wal *w, uint64_t first, uint64_t last, size_t max, size_t n,
                  uint64_t last_term)
{
    struct wal_entries x;

    assert_int_equal(wal_read(w, first, last, max, &x), 0);
    assert_int_equal(x.n, n);
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(x.list[i].index, first + i);
        assert_true(test_is_filled(x.list[i].data, first + i));
    }
    if (n)
        assert_int_equal(x.list[n - 1].term, last_term);
    wal_entries_deinit(&x);
}

/* Over many segments, while the log is open for writing; those written twice as they are now. */
static void entries_come_back_while_the_log_is_written(void **state)
{
    char *dir = test_dir("read");
    struct wal_recovered rec;
    struct wal *w = NULL;
    struct err e = {0};

    assert_int_equal(wal_create_conf(dir, &test_meta, &small, &e), 0);
    assert_int_equal(wal_open_conf(dir, 0, NULL, NULL, &small, &rec, &w, &e), 0);
    for (uint64_t i = 1; i < 100; i += 10)
        write_entries(w, 1, i, i + 9, 200);
    check(w, 1, 100, SIZE_MAX, 100, 1);
    check(w, 42, 57, SIZE_MAX, 16, 1);
    check(w, 42, 57, 1000, 5, 1);
    check(w, 42, 57, 1, 1, 1);
    check(w, 101, 110, SIZE_MAX, 0, 0);
    write_entries(w, 2, 51, 60, 200);
    check(w, 42, 100, SIZE_MAX, 19, 2);
    check(w, 42, 50, SIZE_MAX, 9, 1);
    struct wal_entries x; /* The segment that replaces this entry is not read. */
    assert_int_equal(wal_read_unchecked(w, 51, 51, SIZE_MAX, &x), 0);
    assert_true(x.n == 1 && x.list[0].term == 1);
    wal_entries_deinit(&x);
    wal_close(w);
    test_rmdir(dir);
    free(dir);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_come_back_while_the_log_is_written),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
