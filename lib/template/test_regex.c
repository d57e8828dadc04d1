#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "template/regex.h"

/* What Go 1.26 gives for each. */
static void matches_are_replaced_as_in_go(void **state)
{
    static const struct {
        const char *pattern, *text, *with, *want;
    } cases[] = {
        {"a+", "baab", "x", "bxb"},
        {"(\\w+)@(\\w+)", "me@home you@work", "$2:$1", "home:me work:you"},
        {"(\\w+)@(\\w+)", "me@home", "${2}x$1x", "homex"},
        {"(?P<user>\\w+)@", "me@home", "${user}$$ $user", "me$ mehome"},
        {"", "abc", "-", "-a-b-c-"},
        {"b*", "abc", "x", "xaxcx"},
        {"x*", "", "-", "-"},
        {"a", "aé€", "$9$", "$é€"},
        {"$", "a\n", "!", "a\n!"},
        {"(?m)^", "a\nb", "> ", "> a\n> b"},
        {"[\\w-.]+", "a-b.c/d", "x", "x/x"},
        {"[\\p{Lu}-.][\\pN-.][}-~]", "A-~", "x", "x"},
        {"[[:digit:]-a]+\\d-", "a-12-b", "x", "xb"},
        {"[\\\\d-f]\\Q\\d-\\E\\w-", "e\\d-a-", "x", "x"},
        {"(a)|b", "ab", "[$1]", "[a][]"},
        {"b",
         "\xff"
         "b\xc3",
         "x",
         "\xff"
         "x\xc3"},
    };
    struct regex *r;
    struct buf out;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        buf_init(&out, 1000);
        assert_int_equal(regex_new(slice_str(cases[i].pattern), &r, NULL), 0);
        assert_int_equal(
            regex_replace(r, slice_str(cases[i].text), slice_str(cases[i].with), &out, NULL), 0);
        assert_string_equal(buf_cstr(&out), cases[i].want);
        regex_free(r);
        buf_deinit(&out);
    }
}

static void a_wrong_pattern_is_refused_with_its_place(void **state)
{
    struct regex *r;
    struct err e;

    assert_int_equal(regex_new(SLICE_LIT("ab(c"), &r, &e), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "character 5: missing closing parenthesis"));
}

static void a_pattern_without_end_is_stopped(void **state)
{
    struct regex *r;
    struct err e;

    assert_int_equal(regex_new(SLICE_LIT("^(a+)+$"), &r, &e), 0);
    assert_int_equal(regex_match(r, SLICE_LIT("aaaaaaaa"), &e), 1);
    assert_int_equal(regex_match(r, SLICE_LIT("aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab"), &e),
                     ERR_LIMIT);
    assert_non_null(strstr(e.msg, "takes too long"));
    regex_free(r);
}

static void bounded_searches_cost_no_more_than_their_text(void **state)
{
    static const struct {
        const char *pattern;
        int want;
    } cases[] = {{"[a-z]+[0-9]", ERR_LIMIT},
                 {"(a+)+[0-9]", ERR_LIMIT},
                 {"^(.*)a$", 1},
                 {"^.*[0-9]", 0},
                 {"(b|c|d)[0-9]", 0}};
    static uint8_t text[60000];
    struct regex *r;

    memset(text, 'a', sizeof text);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(regex_new_bounded(slice_str(cases[i].pattern), &r, NULL), 0);
        assert_int_equal(regex_match(r, slice_of(text, sizeof text), NULL), cases[i].want);
        assert_int_equal(regex_match(r, slice_of(text, 5), NULL), cases[i].want == 1);
        regex_free(r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(bounded_searches_cost_no_more_than_their_text),
        cmocka_unit_test(matches_are_replaced_as_in_go),
        cmocka_unit_test(a_wrong_pattern_is_refused_with_its_place),
        cmocka_unit_test(a_pattern_without_end_is_stopped),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
