#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/rng.h"
#include "wire/http/hpack.h"

#define HDR(n, v) {SLICE_LIT(n), SLICE_LIT(v)}

static void expect_fields(struct hpack *k, struct slice in, const struct http_header *want,
                          size_t n)
{
    const struct hpack_block *b;

    assert_int_equal(hpack_read(k, in, true, &b), 0);
    assert_int_equal(b->n, n);
    for (size_t i = 0; i < n; i++) {
        assert_true(slice_eq(b->fields[i].name, want[i].name));
        assert_true(slice_eq(b->fields[i].value, want[i].value));
    }
    hpack_read_done(k);
}

/* 0x40: a field that goes into the table; 0xbe: the newest one there. */
static void the_same_bytes_mean_what_the_table_says_now(void **state)
{
    static const struct {
        struct slice in;
        size_t n;
        struct http_header fields[2];
    } blocks[] = {
        {SLICE_LIT("\x40\x01k\x01x"), 1, {HDR("k", "x")}},
        {SLICE_LIT("\xbe"), 1, {HDR("k", "x")}},
        {SLICE_LIT("\xbe"), 1, {HDR("k", "x")}},
        {SLICE_LIT("\xbe\x40\x01k\x01y"), 2, {HDR("k", "x"), HDR("k", "y")}},
        {SLICE_LIT("\xbe\x40\x01k\x01y"), 2, {HDR("k", "y"), HDR("k", "y")}},
        {SLICE_LIT("\xbe"), 1, {HDR("k", "y")}},
        {SLICE_LIT(""), 0},
        {SLICE_LIT("\x20"), 0}, /* the table has no room any more */
    };
    struct hpack *k = hpack_new(NULL);
    const struct hpack_block *b;

    for (size_t i = 0; i < ARRAY_LEN(blocks); i++)
        expect_fields(k, blocks[i].in, blocks[i].fields, blocks[i].n);
    assert_true(hpack_read(k, SLICE_LIT("\xbe"), true, &b) < 0);
    hpack_free(k);
}

static void constant_fields_stay_right_among_others(void **state)
{
    static const struct http_header constants[][2] = {{HDR(":status", "200"), HDR("a", "1")},
                                                      {HDR("b", "2"), HDR("c", "3")},
                                                      {HDR("d", "4"), HDR("a", "1")}};
    struct hpack *from = hpack_new(NULL), *to = hpack_new(NULL);
    struct rng rng;

    rng_seed(&rng, 1);
    for (int i = 0; i < 20000; i++) {
        char text[16];
        snprintf(text, sizeof text, "%d", i % 300);
        const struct http_header other[] = {{SLICE_LIT("n"), slice_str(text)}, HDR("c", "3")};
        bool constant = rng_below(&rng, 8);
        const struct http_header *f = constant ? constants[rng_below(&rng, 3)] : other;
        if (rng_below(&rng, 100) == 0)
            hpack_set_table(from, (uint32_t)rng_below(&rng, 4) * 100);
        expect_fields(to, hpack_write(from, f, 2, constant), f, 2);
    }
    hpack_free(from);
    hpack_free(to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_same_bytes_mean_what_the_table_says_now),
        cmocka_unit_test(constant_fields_stay_right_among_others),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
