/*
 * fuzz_bbolt: any bytes as a database, and, since the checksum of the root record would stop nearly
 * all of them at the door, the same bytes as the pages behind a good one.
 */
#include "wire/bbolt/reader.h"
#include "wire/bbolt/test_pages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define FUZZ_INPUT_MAX (64 * 1024)
#define NESTING_MAX    4 /* buckets within buckets, as deep as the caller wants to go */

static void check_view(const struct bbolt_file *f, struct slice s)
{
    assert(s.n <= f->bytes.n);
    assert(s.p >= f->bytes.p && s.p + s.n <= f->bytes.p + f->bytes.n);
}

static int walk(struct bbolt_cursor *c, struct bbolt_file *f, unsigned depth, size_t *pairs)
{
    struct bbolt_pair pair;
    int r;

    while ((r = bbolt_next(c, &pair)) > 0) {
        struct bbolt_cursor inner;
        check_view(f, pair.key);
        check_view(f, pair.value);
        ++*pairs;
        if (!pair.is_bucket || depth == NESTING_MAX)
            continue;
        r = bbolt_enter(&inner, f, &pair);
        if (r == 0)
            r = walk(&inner, f, depth + 1, pairs);
        if (r < 0)
            return r;
    }
    return r;
}

static void read_all(struct slice bytes)
{
    struct err e = {0};
    struct bbolt_file f;
    struct bbolt_cursor c;
    size_t pairs = 0;
    int r = bbolt_open(&f, NULL, bytes, &e);

    if (r == 0)
        r = bbolt_buckets(&c, &f);
    if (r == 0)
        r = walk(&c, &f, 0, &pairs);
    assert(r <= 0);
    assert((r == 0) == !e.msg[0]);
    /* Each page is read once, and once more for each level of inline buckets. */
    assert(pairs <= bytes.n / BBOLT_ELEMENT_BYTES * (NESTING_MAX + 1));
    bbolt_close(&f);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct test_pages t;

    if (size > FUZZ_INPUT_MAX)
        return 0;
    read_all(slice_of(data, size));
    test_pages_init(&t, BBOLT_PAGE_BYTES_MIN,
                    2 + (size + BBOLT_PAGE_BYTES_MIN - 1) / BBOLT_PAGE_BYTES_MIN);
    if (size)
        memcpy(test_page(&t, 2), data, size);
    read_all(slice_of(t.p, t.n));
    free(t.p);
    return 0;
}
