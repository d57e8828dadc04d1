#include "auditlog/verify.h"

/* No log is anchored by a key that has signed nothing, and every start fits into a line again. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct runlog_expected expected;
    cleanup_buf struct buf out = {.max = RUNLOG_LINE_MAX};
    struct slice log = slice_of(data, size);
    struct runlog_verdict verdict;
    struct runlog_entry entry;
    struct arena a;
    uint64_t anchor;

    const int anchor_read = runlog_key_anchor(log, &anchor);
    assert(anchor_read == 0 || anchor_read == ERR_MALFORMED);
    expected.key = expected.key ?: pkey_generate(PKEY_EC, 256);
    assert(runlog_verify(log, &expected, &verdict, &out, NULL) < 0 && !verdict.anchored_line);
    const struct runlog_expected partial = {
        expected.key, .lacks_beginning = true,
        .checkpoint = &(struct runlog_checkpoint){slice_skip(log, size / 2)}};
    assert(runlog_verify(slice_of(data, size / 2), &partial, &verdict, &out, NULL) < 0);
    arena_init(&a, RUNLOG_ARENA_MAX);
    while (log.n) {
        const int r = runlog_entry_parse(&a, runlog_take_line(&log), &entry);

        assert(r == 0 || r == ERR_MALFORMED);
        buf_clear(&out);
        if (r == 0 && entry.kind != RUNLOG_ANCHOR)
            assert(runlog_entry_write(&entry, &out) == 0);
    }
    arena_deinit(&a);
    return 0;
}
