#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "base/goquote.h"
#include "base/gotext.h"

static void quotes_as_go_does(void **state)
{
    static const struct {
        const char *in, *want;
        size_t n;
    } cases[] = {
        {"", "\"\"", 0},
        {"a b", "\"a b\"", 3},
        {"x\"y\\z", "\"x\\\"y\\\\z\"", 5},
        {"\a\b\f\n\r\t\v", "\"\\a\\b\\f\\n\\r\\t\\v\"", 7},
        {"\x00\x01\x7f", "\"\\x00\\x01\\x7f\"", 3},
        {"\xff", "\"\\xff\"", 1},
        {"\xc3\xa9", "\"\xc3\xa9\"", 2},
        {"\xc2\xa0", "\"\\u00a0\"", 2},
        {"\xe2\x80\xa8", "\"\\u2028\"", 3},
        {"\xf0\x9f\x98\x80", "\"\xf0\x9f\x98\x80\"", 4},
        {"\xf4\x8f\xbf\xbf", "\"\\U0010ffff\"", 4},
        {"\xc3(", "\"\\xc3(\"", 2},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf out;
        buf_init(&out, 1000);
        assert_int_equal(go_quote(&out, slice_of(cases[i].in, cases[i].n)), 0);
        assert_string_equal(buf_cstr(&out), cases[i].want);
        buf_deinit(&out);
    }
}

static void quoted_text_reads_back(void **state)
{
    uint8_t all[256];
    struct buf quoted, back;

    for (size_t i = 0; i < sizeof all; i++)
        all[i] = (uint8_t)i;
    buf_init(&quoted, 4096);
    buf_init(&back, 4096);
    assert_int_equal(go_quote(&quoted, slice_of(all, sizeof all)), 0);
    struct slice in = buf_slice(&quoted);
    assert_int_equal(go_unquote(&in, &back), 0);
    assert_int_equal(in.n, 0);
    assert_int_equal(back.n, sizeof all);
    assert_memory_equal(back.p, all, sizeof all);
    buf_deinit(&quoted);
    buf_deinit(&back);
}

static void unquotes_what_go_accepts(void **state)
{
    static const struct {
        const char *in, *want; /* NULL: refused */
        const char *rest;
    } cases[] = {
        {"\"a\" b", "a", " b"},
        {"`a\\n\"` b", "a\\n\"", " b"},
        {"`a\r\nb`", "a\nb", ""},
        {"\"\\x61\\141\\u0061\\U00000061\"", "aaaa", ""},
        {"\"\\u00e9\\u20ac\\U0001f600\"", "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80", ""},
        {"", NULL, ""},
        {"a", NULL, ""},
        {"\"a", NULL, ""},
        {"\"a\\\"", NULL, ""},
        {"\"\\'\"", NULL, ""},
        {"\"\\x6\"", NULL, ""},
        {"\"\\ud800\"", NULL, ""},
        {"\"\\U00110000\"", NULL, ""},
        {"\"\\400\"", NULL, ""},
        {"\"\\9\"", NULL, ""},
        {"`a", NULL, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice in = slice_str(cases[i].in);
        struct buf out;
        buf_init(&out, 1000);
        int r = go_unquote(&in, &out);
        assert_int_equal(r, cases[i].want ? 0 : -EINVAL);
        if (cases[i].want) {
            assert_string_equal(buf_cstr(&out), cases[i].want);
            assert_true(slice_eq_str(in, cases[i].rest));
        } else {
            assert_true(slice_eq_str(in, cases[i].in));
        }
        buf_deinit(&out);
    }
}

static void characters_between_single_quotes_are_read(void **state)
{
    static const struct {
        const char *in;
        uint32_t want; /* 0: refused */
    } cases[] = {
        {"'a'", 'a'},          {"'\\''", '\''},  {"'\\n'", '\n'}, {"'\xe2\x82\xac'", 0x20ac},
        {"'\\u20ac'", 0x20ac}, {"'\\x41'", 'A'}, {"''", 0},       {"'ab'", 0},
        {"'\\\"'", 0},         {"'a", 0},        {"a", 0},        {"'\\ud800'", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice in = slice_str(cases[i].in);
        uint32_t c = 0;
        assert_int_equal(go_unquote_char(&in, &c), cases[i].want ? 0 : -EINVAL);
        if (cases[i].want)
            assert_int_equal(c, cases[i].want);
        assert_int_equal(in.n, cases[i].want ? 0 : strlen(cases[i].in));
    }
}

static void numbers_are_refused_in_gos_words(void **state)
{
    struct err e;
    int64_t v;
    uint64_t u;

    assert_int_equal(go_parse_int("-9223372036854775808", 10, &v, &e), 0);
    assert_true(v == INT64_MIN);
    assert_int_equal(go_parse_int("7fffffffffffffff", 16, &v, &e), 0);
    assert_true(v == INT64_MAX);
    assert_int_equal(go_parse_int("8000000000000000", 16, &v, &e), ERR_USAGE);
    assert_string_equal(e.msg,
                        "strconv.ParseInt: parsing \"8000000000000000\": value out of range");
    assert_int_equal(go_parse_int("", 10, &v, &e), ERR_USAGE);
    assert_string_equal(e.msg, "strconv.ParseInt: parsing \"\": invalid syntax");
    assert_int_equal(go_parse_int("0x1", 16, &v, &e), ERR_USAGE);
    assert_int_equal(go_parse_uint("ffffffffffffffff", 16, &u, &e), 0);
    assert_true(u == UINT64_MAX);
    assert_int_equal(go_parse_uint("-1", 16, &u, &e), ERR_USAGE);
    assert_string_equal(e.msg, "strconv.ParseUint: parsing \"-1\": invalid syntax");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quotes_as_go_does),
        cmocka_unit_test(quoted_text_reads_back),
        cmocka_unit_test(unquotes_what_go_accepts),
        cmocka_unit_test(characters_between_single_quotes_are_read),
        cmocka_unit_test(numbers_are_refused_in_gos_words),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
