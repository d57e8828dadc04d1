#include "fleet/trust/log_copy.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/file.h"

#define DAY_S INT64_C(86400)

static struct arena a;
static char *dir;
static struct err e;

static int set_up(void **state)
{
    arena_init(&a, (size_t)ARENA_MAX);
    dir = xstrdup("/tmp/log-copy-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int tear_down(void **state)
{
    cleanup_free char *made = dir;

    arena_deinit(&a);
    return file_remove_all(AT_FDCWD, made);
}

static struct log_copy opened(enum copy_kind kind)
{
    struct log_copy c;

    assert_int_equal(log_copy_list(&a, dir, kind, &c, &e) ?: log_copy_resume(&c, &e), 0);
    return c;
}

/* Returns at least that many bytes of log lines that continue the chain at `head`, and advances
 * `head`. */
static struct slice lines(enum copy_kind kind, struct chain_head *head, size_t bytes, int64_t day)
{
    cleanup_buf struct buf all = {.max = 2 * LOG_PART_BYTES}, line = {.max = RUNLOG_LINE_MAX};

    for (; all.n < bytes; buf_clear(&line)) {
        if (kind == LOG_OF_RKT) {
            struct runlog_entry entry = {RUNLOG_START, ++head->seq, day * DAY_S * NS_PER_S};
            if (head->seq == 1)
                sha256(SLICE_EMPTY, head->hash);
            memcpy(entry.prev, head->hash, SHA256_BYTES);
            assert_int_equal(runlog_entry_write(&entry, &line), 0);
            sha256(buf_slice(&line), head->hash);
        } else {
            const struct slice key = slice_of((uint8_t[CHAIN_KEY_BYTES]){0}, CHAIN_KEY_BYTES);
            assert_int_equal(buf_printf(&line, "{\"day\":%" PRId64 "}", day), 0);
            assert_int_equal(chain_append(&line, key, head, head) ?: buf_append_byte(&line, '\n'),
                             0);
        }
        assert_int_equal(buf_append_slice(&all, buf_slice(&line)), 0);
    }
    return slice_str(text_copy(&a, buf_slice(&all)));
}

static int append(enum copy_kind kind, struct slice text)
{
    struct log_copy c = opened(kind);

    return log_copy_append(&c, text, NULL, &e);
}

static void another_history_is_refused(void **state)
{
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        struct chain_head head = {0}, other = {0};
        const struct slice first = lines(k, &head, 1000, 1);

        assert_int_equal(append(k, first), 0);
        assert_int_equal(append(k, lines(k, &other, 1000, 2)), ERR_NOT_TRUSTED);
        assert_int_equal(other.seq, head.seq);
        assert_int_equal(append(k, lines(k, &other, 1, 2)), ERR_NOT_TRUSTED);
        assert_int_equal(opened(k).bytes, first.n);
        assert_int_equal(append(k, lines(k, &head, 1, 2)), 0);
        (void)lines(k, &head, 1, 2);
        assert_int_equal(append(k, lines(k, &head, 1, 2)), k == LOG_OF_RKT ? ERR_NOT_TRUSTED : 0);
    }
}

static void a_torn_line_of_the_copy_is_written_again(void **state)
{
    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        struct chain_head head = {0};
        const struct slice first = lines(k, &head, 1, 1), second = lines(k, &head, 1, 1);

        assert_int_equal(append(k, first) ?: append(k, second), 0);
        assert_int_equal(truncate(opened(k).current.path, (off_t)first.n + 9), 0);
        assert_int_equal(append(k, second), 0);
        assert_int_equal(opened(k).bytes, first.n + second.n);
    }
}

static void pruning_spares_the_last_segment_and_recent_starts(void **state)
{
    static const int64_t days[] = {1, 10, 1, 1};

    for (enum copy_kind k = 0; k < LOG_KINDS; k++) {
        struct chain_head head = {0};
        uint64_t start = 0;

        for (size_t i = 0; i < ARRAY_LEN(days); i++)
            assert_int_equal(append(k, lines(k, &head, LOG_PART_BYTES, days[i])), 0);
        struct log_copy c = opened(k);
        assert_int_equal(log_copy_choose_start(&c, c.bytes, 11 * DAY_S, &start, &e), 0);
        assert_int_equal(start, c.segments[0].start);
        assert_int_equal(log_copy_choose_start(&c, 0, 11 * DAY_S, &start, &e), 0);
        assert_int_equal(log_copy_prune(&c, start, &e), 0);
        assert_int_equal(opened(k).n, k == LOG_OF_RKT ? 3 : 1);
        assert_int_equal(append(k, lines(k, &head, 1, 11)), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(another_history_is_refused, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_torn_line_of_the_copy_is_written_again, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(pruning_spares_the_last_segment_and_recent_starts, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
