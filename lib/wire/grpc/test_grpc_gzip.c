#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>
#include <zlib.h>

#include "wire/grpc/grpc_gzip.h"

#define SOME_MAX (1u << 20)

/* gzip of n bytes of one letter, in to; its length. */
static size_t pack(uint8_t *to, size_t room, size_t n)
{
    cleanup_free uint8_t *plain = xmalloc(n + 1);
    z_stream z = {0};

    memset(plain, 'x', n);
    assert_int_equal(deflateInit2(&z, 9, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
    z.next_in = plain;
    z.avail_in = (uInt)n;
    z.next_out = to;
    z.avail_out = (uInt)room;
    assert_int_equal(deflate(&z, Z_FINISH), Z_STREAM_END);
    deflateEnd(&z);
    return z.total_out;
}

static void what_was_packed_comes_out(void **state)
{
    static const struct {
        size_t n;
        int result;
    } cases[] = {{0, 0},
                 {1, 0},
                 {16384, 0},
                 {SOME_MAX - 1, 0},
                 {SOME_MAX, 0},
                 {SOME_MAX + 1, ERR_LIMIT},
                 {100 * SOME_MAX, ERR_LIMIT}};
    static uint8_t packed[SOME_MAX];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf out;
        buf_init(&out, SOME_MAX);
        size_t n = pack(packed, sizeof packed, cases[i].n);
        assert_int_equal(grpc_gunzip(slice_of(packed, n), &out), cases[i].result);
        if (cases[i].result == 0)
            assert_int_equal(out.n, cases[i].n);
        for (size_t k = 0; k < out.n; k++)
            assert_int_equal(out.p[k], 'x');
    }
}

static void what_is_cut_or_continued_or_foreign_is_malformed(void **state)
{
    uint8_t packed[1000] = "";
    size_t n = pack(packed, sizeof packed, 5000);

    for (size_t k = 0; k < 2 * n; k++) {
        cleanup_buf struct buf out;
        buf_init(&out, SOME_MAX);
        assert_int_equal(grpc_gunzip(slice_of(packed, k), &out), k == n ? 0 : ERR_MALFORMED);
    }
    packed[n - 6] ^= 1; /* in the sum */
    cleanup_buf struct buf out;
    buf_init(&out, SOME_MAX);
    assert_int_equal(grpc_gunzip(slice_of(packed, n), &out), ERR_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_packed_comes_out),
        cmocka_unit_test(what_is_cut_or_continued_or_foreign_is_malformed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
