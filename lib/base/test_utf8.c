#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/utf8.h"
#include "base/util.h"

static void characters_have_their_length(void **state)
{
    static const struct {
        const char *text;
        size_t want;
    } rows[] = {
        {"a", 1},
        {"\xc2\x80", 2},
        {"\xdf\xbf", 2},
        {"\xe0\xa0\x80", 3},
        {"\xed\x9f\xbf", 3},
        {"\xee\x80\x80", 3},
        {"\xef\xbf\xbf", 3},
        {"\xf0\x90\x80\x80", 4},
        {"\xf4\x8f\xbf\xbf", 4},
        {"", 0},
        {"\x80", 0},             /* continuation alone */
        {"\xc0\x80", 0},         /* overlong NUL */
        {"\xc1\xbf", 0},         /* overlong */
        {"\xe0\x9f\xbf", 0},     /* overlong */
        {"\xf0\x8f\xbf\xbf", 0}, /* overlong */
        {"\xed\xa0\x80", 0},     /* surrogate */
        {"\xf4\x90\x80\x80", 0}, /* past U+10FFFF */
        {"\xf5\x80\x80\x80", 0},
        {"\xff", 0},
        {"\xc2", 0}, /* cut */
        {"\xe2\x82", 0},
        {"\xf0\x9f\x98", 0},
        {"\xe2\x82z", 0},
        {"\xf0\x9f\x98z", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(utf8_char_len(slice_str(rows[i].text)), rows[i].want);
}

static void code_points_go_there_and_back(void **state)
{
    static const uint32_t points[] = {0,      'a',    0x7f,   0x80,    0x7ff,   0x800,
                                      0xd7ff, 0xe000, 0xffff, 0x10000, 0x10ffff};
    uint8_t bytes[UTF8_MAX];
    size_t n;

    for (size_t i = 0; i < ARRAY_LEN(points); i++) {
        size_t len = utf8_encode(points[i], bytes);
        assert_int_equal(utf8_decode(slice_of(bytes, len), &n), points[i]);
        assert_int_equal(n, len);
    }
    assert_int_equal(utf8_encode(0xd800, bytes), 3);
    assert_int_equal(utf8_decode(slice_of(bytes, 3), &n), UTF8_REPLACE);
    assert_int_equal(utf8_decode(SLICE_LIT("\xffz"), &n), UTF8_REPLACE);
    assert_int_equal(n, 1);
    assert_int_equal(utf8_count(SLICE_LIT("a\xe2\x82\xac\xff")), 3);
}

static void a_bad_byte_is_found_at_any_place(void **state)
{
    char text[40];

    memset(text, 'a', sizeof text);
    assert_true(utf8_valid(SLICE_EMPTY));
    assert_true(utf8_valid(slice_of(text, sizeof text)));
    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)0xff;
        assert_false(utf8_valid(slice_of(text, sizeof text)));
        text[i] = 'a';
    }
    assert_true(utf8_valid(SLICE_LIT("gr\xc3\xbc\xc3\x9f dich \xe2\x82\xac \xf0\x9f\x98\x80!")));
}

static void a_strangers_text_gives_a_terminal_no_orders(void **state)
{
    static const struct {
        const char *text, *plain, *coloured;
    } rows[] = {
        {"gr\xc3\xbc\xc3\x9f\tdich\n", "gr\xc3\xbc\xc3\x9f\tdich\n", "gr\xc3\xbc\xc3\x9f\tdich\n"},
        {"\x1b]0;title\x07", "?]0;title?", "?]0;title?"},
        {"\x1b[1;31mred\x1b[m", "?[1;31mred?[m", "\x1b[1;31mred\x1b[m"},
        {"\x1b[2J\x1b[", "?[2J?[", "?[2J?["},
        {"\x1b[31", "?[31", "?[31"},
        {"\xc2\x9b"
         "2J",
         "??2J", "??2J"},
        {"a\x9b\xff\x7f\rb", "a??? b", "a??? b"},
    };
    char text[64];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        for (int colours = 0; colours < 2; colours++) {
            snprintf(text, sizeof text, "%s", rows[i].text);
            utf8_tame(text, strlen(text), colours);
            assert_string_equal(text, colours ? rows[i].coloured : rows[i].plain);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(characters_have_their_length),
        cmocka_unit_test(code_points_go_there_and_back),
        cmocka_unit_test(a_bad_byte_is_found_at_any_place),
        cmocka_unit_test(a_strangers_text_gives_a_terminal_no_orders),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
