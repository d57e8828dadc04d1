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

static void times_are_read_as_rfc_3339_says(void **state)
{
    static const struct {
        const char *text;
        int64_t s; /* -1: refused */
        uint32_t ns;
    } cases[] = {
        {"2023-07-22T04:26:40Z", 1690000000, 0},
        {"2023-07-22t04:26:40z", 1690000000, 0},
        {"2023-07-22 04:26:40Z", 1690000000, 0},
        {"2023-07-22T06:26:40+02:00", 1690000000, 0},
        {"2023-07-21T22:56:40-05:30", 1690000000, 0},
        {"2023-07-22T04:26:40.5Z", 1690000000, 500000000},
        {"2023-07-22T04:26:40.1234567899999Z", 1690000000, 123456789},
        {"2024-02-29T00:00:00Z", 1709164800, 0},
        {"1970-01-01T00:00:00Z", 0, 0},
        {"", -1, 0},
        {"2023-02-29T00:00:00Z", -1, 0},
        {"2023-02-31T00:00:00Z", -1, 0},
        {"2023-04-31T00:00:00Z", -1, 0},
        {"2023-13-01T00:00:00Z", -1, 0},
        {"2023-00-01T00:00:00Z", -1, 0},
        {"2023-01-00T00:00:00Z", -1, 0},
        {"2023-01-01T24:00:00Z", -1, 0},
        {"2023-01-01T00:60:00Z", -1, 0},
        {"2023-01-01T00:00:60Z", -1, 0},
        {"2023-01-01T00:00:00", -1, 0},
        {"2023-01-01T00:00:00.Z", -1, 0},
        {"2023-01-01T00:00:00+24:00", -1, 0},
        {"2023-01-01T00:00:00+0100", -1, 0},
        {"2023-01-01T00:00:00Zx", -1, 0},
        {"1970-01-01T00:00:00+01:00", -1, 0},
        {"1969-12-31T23:59:59Z", -1, 0},
        {"23-01-01T00:00:00Z", -1, 0},
        {"+023-01-01T00:00:00Z", -1, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint64_t ns = 0;
        int r = rfc3339_read(slice_str(cases[i].text), &ns);
        bool good = cases[i].s >= 0;
        if (r != (good ? 0 : -EINVAL) ||
            (good && ns != (uint64_t)cases[i].s * NS_PER_S + cases[i].ns))
            fail_msg("%s: %d, %" PRIu64, cases[i].text, r, ns);
    }
    assert_int_equal(rfc3339_read(SLICE_EMPTY, &(uint64_t){0}), -EINVAL);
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
        cmocka_unit_test(times_are_read_as_rfc_3339_says),
        cmocka_unit_test(texts_in_the_arena_are_whole_or_empty),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
