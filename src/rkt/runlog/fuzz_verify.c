#include "crypto/x509/read.h"
#include "auditlog/verify.h"

/* Checks that no log verifies with a key that has signed nothing, and that every parsed start fits
 * into a line again. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
/* The seeds named "signed" have anchors of this P-256 key, whose private number is 1. */
static const char seeds_key[] = "-----BEGIN PUBLIC KEY-----\n"
                                "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEaxfR8uEsQkf4vOblY6RA8ncDfYEt\n"
                                "6zOg9KE5RdiYwpZP40Li/hp/m47n60p8D54WK84zV2sxXs7LtkBoN79R9Q==\n"
                                "-----END PUBLIC KEY-----\n";

static void verify_signed(struct slice log)
{
    static struct runlog_expected expected = {.anchor = 1, .exclusive_pcr = true};
    cleanup_buf struct buf notes = {.max = SIZE_MAX};
    struct runlog_verdict verdict;

    expected.key = expected.key ?: x509_read_public_key_pem(slice_str(seeds_key));
    if (runlog_verify(log, &expected, &verdict, &notes, NULL) == 0)
        assert(verdict.anchored_line);
}

static void on_break(void *ctx, const struct runlog_break *found)
{
    assert(found->line > 0);
}

/* Verifies as a caller does that takes a cleared TPM or a gap for a finding, and not for a fault.
 */
static void verify_with_breaks(struct slice log)
{
    static struct runlog_expected expected = {.lacks_end = true, .on_break = on_break};
    cleanup_buf struct buf notes = {.max = SIZE_MAX};
    struct runlog_verdict verdict;

    expected.key = expected.key ?: x509_read_public_key_pem(slice_str(seeds_key));
    (void)runlog_verify(log, &expected, &verdict, &notes, NULL);
}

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
    verify_signed(log);
    verify_with_breaks(log);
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
