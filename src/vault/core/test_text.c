#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/arena_testing.h"
#include "base/clock.h"
#include "base/rfc3339.h"
#include "vault/core/request.h"

static const char *shown(struct slice s)
{
    return s.p ? arena_dup(&arena, s.p, s.n) : "(none)";
}

static void times_are_shown_as_go_shows_them(void **state)
{
    static const struct {
        uint64_t ns;
        const char *text;
    } cases[] = {
        {0, ""},
        {1, "1970-01-01T00:00:00.000000001Z"},
        {1690000000 * NS_PER_S, "2023-07-22T04:26:40Z"},
        {1690000000 * NS_PER_S + 120000000, "2023-07-22T04:26:40.12Z"},
        {1690000000 * NS_PER_S + 123456789, "2023-07-22T04:26:40.123456789Z"},
        {1709164799 * NS_PER_S + 999999999, "2024-02-28T23:59:59.999999999Z"},
        {UINT64_MAX, "2554-07-21T23:34:33.709551615Z"},
    };
    uint64_t back;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s = time_rfc3339(&arena, cases[i].ns);
        assert_string_equal(shown(s), cases[i].text);
        if (cases[i].ns && cases[i].ns < INT64_MAX) {
            assert_int_equal(rfc3339_read(s, &back), 0);
            assert_true(back == cases[i].ns);
        }
    }
}

static void texts_in_the_arena_are_whole_or_empty(void **state)
{
    char longer[1000];
    struct arena small;

    memset(longer, 'x', sizeof longer);
    longer[sizeof longer - 1] = 0;
    assert_int_equal(arena_fmt(&arena, "%s", longer).n, sizeof longer - 1);
    assert_string_equal(shown(arena_lower(&arena, SLICE_LIT("ABC-\xc3\x84z"))), "abc-\xc3\x84z");
    arena_init(&small, 64);
    assert_int_equal(arena_fmt(&small, "%s", longer).n, 0);
    assert_int_equal(arena_lower(&small, slice_str(longer)).n, 0);
    assert_true(arena_failed(&small));
    arena_deinit(&small);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_shown_as_go_shows_them),
        cmocka_unit_test(texts_in_the_arena_are_whole_or_empty),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
