#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/percent.h"

static void only_unreserved_and_kept_characters_stay(void **state)
{
    const struct {
        struct slice text;
        const char *path, *query;
    } cases[] = {
        {SLICE_EMPTY, "", ""},
        {SLICE_LIT("azAZ09-._~"), "azAZ09-._~", "azAZ09-._~"},
        {SLICE_LIT("/a b+c"), "/a%20b%2Bc", "%2Fa+b%2Bc"},
        {SLICE_LIT("@[`{%&"), "%40%5B%60%7B%25%26", "%40%5B%60%7B%25%26"},
        {SLICE_LIT("\0\n\xc3\xa4"), "%00%0A%C3%A4", "%00%0A%C3%A4"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf path = {.max = 64}, query = {.max = 64};
        assert_int_equal(percent_encode(&path, cases[i].text, "/"), 0);
        assert_string_equal(buf_cstr(&path), cases[i].path);
        assert_int_equal(percent_encode_query(&query, cases[i].text), 0);
        assert_string_equal(buf_cstr(&query), cases[i].query);
    }
}

static void a_full_buffer_is_an_error(void **state)
{
    cleanup_buf struct buf out = {.max = 2};

    assert_int_equal(percent_encode(&out, SLICE_LIT("/a"), ""), -ENOBUFS);
    assert_int_equal(percent_encode_query(&out, SLICE_LIT("/a")), -ENOBUFS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_unreserved_and_kept_characters_stay),
        cmocka_unit_test(a_full_buffer_is_an_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
