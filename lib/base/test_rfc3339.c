#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <time.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "base/util.h"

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
        {"2501-01-01T00:00:00Z", -1, 0},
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

static void seconds_are_read_for_all_years(void **state)
{
    static const struct {
        const char *text;
        int64_t s;
    } cases[] = {
        {"1970-01-01T00:00:01Z", 1},
        {"1970-01-01T01:00:01+01:00", 1},
        {"1970-01-01T00:00:01.5Z", 1},
        {"2023-11-14T22:13:20Z", 1700000000},
        {"1969-12-31T23:59:59Z", -1},
        {"0000-01-01T00:00:00Z", -62167219200},
        {"9999-12-31T23:59:59Z", 253402300799},
    };
    static const char *const refused[] = {"",
                                          "2023-11-14",
                                          "2023-11-14T22:13:20",
                                          "2023-11-14T22:13:20+1:00",
                                          "2023-11-14T22:13:20Zjunk",
                                          "2023-11-14T22:13:20+01:00x",
                                          "2023-11-14T22:13:20+-1:00",
                                          "2030-1-2T03:04:05Z",
                                          "2030-02-31T00:00:00Z",
                                          "2100-02-29T00:00:00Z",
                                          "2030-01-02T03:04:61Z"};
    int64_t s;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(rfc3339_read_seconds(slice_str(cases[i].text), &s), 0);
        assert_int_equal(s, cases[i].s);
    }
    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        if (rfc3339_read_seconds(slice_str(refused[i]), &s) != -EINVAL)
            fail_msg("%s was accepted", refused[i]);
}

static void fractions_are_trimmed_or_have_a_fixed_width(void **state)
{
    static const struct {
        uint64_t ns;
        int digits; /* -1: trimmed */
        const char *text;
    } cases[] = {
        {0, -1, "1970-01-01T00:00:00Z"},
        {1, -1, "1970-01-01T00:00:00.000000001Z"},
        {120000000, -1, "1970-01-01T00:00:00.12Z"},
        {UINT64_MAX, -1, "2554-07-21T23:34:33.709551615Z"},
        {0, 9, "1970-01-01T00:00:00.000000000Z"},
        {999999999, 6, "1970-01-01T00:00:00.999999Z"},
        {120000000, 3, "1970-01-01T00:00:00.120Z"},
        {999999999, 0, "1970-01-01T00:00:00Z"},
    };
    char text[RFC3339_CHARS];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        size_t n = cases[i].digits < 0 ? rfc3339_write(cases[i].ns, text)
                                       : rfc3339_write_fixed(cases[i].ns, cases[i].digits, text);
        assert_string_equal(text, cases[i].text);
        assert_int_equal(n, strlen(text));
    }
}

static void years_have_four_digits_or_more(void **state)
{
    char text[RFC3339_CHARS];

    rfc3339_write_seconds(-62167219200, text);
    assert_string_equal(text, "0000-01-01T00:00:00Z");
    rfc3339_write_seconds(253402300800, text);
    assert_string_equal(text, "10000-01-01T00:00:00Z");
    rfc3339_write_seconds(INT64_MAX, text);
    assert_string_equal(text, "292277026596-12-04T15:30:07Z");
}

/* Steps of a day less a second visit every date of 800 years, and every time of day. */
static void the_calendar_agrees_with_libc(void **state)
{
    char text[RFC3339_CHARS], want[64];
    struct tm tm;
    int64_t back;

    for (time_t t = (time_t)-400 * 366 * 86400; t < (time_t)400 * 366 * 86400; t += 86399) {
        assert_true(strftime(want, sizeof want, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&t, &tm)) > 0);
        rfc3339_write_seconds(t, text);
        assert_string_equal(text, want);
        assert_int_equal(rfc3339_read_seconds(slice_str(text), &back), 0);
        assert_int_equal(back, t);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_read_as_rfc_3339_says),
        cmocka_unit_test(seconds_are_read_for_all_years),
        cmocka_unit_test(fractions_are_trimmed_or_have_a_fixed_width),
        cmocka_unit_test(years_have_four_digits_or_more),
        cmocka_unit_test(the_calendar_agrees_with_libc),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
