#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "template/paths.h"

static void names_are_cleaned_as_in_go(void **state)
{
    static const struct {
        const char *in, *clean, *base, *dir;
    } cases[] = {
        {"", ".", ".", "."},
        {"/", "/", "/", "/"},
        {"a", "a", "a", "."},
        {"/a/b", "/a/b", "b", "/a"},
        {"/a//b/", "/a/b", "b", "/a/b"},
        {"a/./b/../c", "a/c", "c", "a"},
        {"/../a", "/a", "a", "/"},
        {"../../x/..", "../..", "..", "../../x"},
        {"a/..", ".", "..", "a"},
        {"///", "/", "/", "/"},
    };
    struct arena a;

    arena_init(&a, 100000);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_true(slice_eq_str(path_clean(&a, slice_str(cases[i].in)), cases[i].clean));
        assert_true(slice_eq_str(path_base(slice_str(cases[i].in)), cases[i].base));
        assert_true(slice_eq_str(path_dir(&a, slice_str(cases[i].in)), cases[i].dir));
    }
    assert_true(slice_eq_str(path_join(&a, SLICE_LIT("/a/"), SLICE_LIT("/b")), "/a/b"));
    assert_true(slice_eq_str(path_join(&a, SLICE_LIT(""), SLICE_LIT("b/")), "b"));
    arena_deinit(&a);
}

static void patterns_fit_as_in_go(void **state)
{
    static const struct {
        const char *pattern, *name;
        int want;
    } cases[] = {
        {"abc", "abc", 1},
        {"*", "abc", 1},
        {"*c", "abc", 1},
        {"a*", "ab/c", 0},
        {"a*/b", "abc/b", 1},
        {"a*b*c*d*e*/f", "axbxcxdxexxx/f", 1},
        {"a*b?c*x", "abxbbxdbxebxczzx", 1},
        {"a*b?c*x", "abxbbxdbxebxczzy", 0},
        {"ab[c]", "abc", 1},
        {"ab[b-d]", "abc", 1},
        {"ab[e-g]", "abc", 0},
        {"ab[^c]", "abc", 0},
        {"ab[^e-g]", "abc", 1},
        {"a\\*b", "a*b", 1},
        {"a\\*b", "ab", 0},
        {"a?b",
         "a\xe2\x98\xba"
         "b",
         1},
        {"a[^a]b",
         "a\xe2\x98\xba"
         "b",
         1},
        {"a???b",
         "a\xe2\x98\xba"
         "b",
         0},
        {"[a-\xce\xb6]*", "\xce\xb1", 1},
        {"*[a-\xce\xb6]", "A", 0},
        {"a?b", "a/b", 0},
        {"a*b", "a/b", 0},
        {"[\\]a]", "]", 1},
        {"[\\-x]", "x", 1},
        {"[]a]", "]", -EINVAL},
        {"[-]", "-", -EINVAL},
        {"[x-]", "x", -EINVAL},
        {"[", "a", -EINVAL},
        {"[^", "a", -EINVAL},
        {"a[", "a", -EINVAL},
        {"*x", "xxx", 1},
        {"", "", 1},
        {"*", "", 1},
        {"", "a", 0},
        {"/a/*/", "/a/b/", 1},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (path_match(slice_str(cases[i].pattern), slice_str(cases[i].name)) != cases[i].want)
            fail_msg("%s %s", cases[i].pattern, cases[i].name);
}

static void stars_do_not_take_for_ever(void **state)
{
    char pattern[200], name[2000];

    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = i % 2 ? 'a' : '*';
    memset(name, 'a', sizeof name);
    name[sizeof name - 1] = 'b';
    assert_int_equal(path_match(slice_of(pattern, sizeof pattern), slice_of(name, sizeof name)), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_cleaned_as_in_go),
        cmocka_unit_test(patterns_fit_as_in_go),
        cmocka_unit_test(stars_do_not_take_for_ever),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
