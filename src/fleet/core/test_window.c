#include "fleet/core/window.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HOUR_S   INT64_C(3600)
#define MONDAY_S INT64_C(1704067200) /* 2024-01-01T00:00:00Z */

static void a_window_opens_on_its_days_and_may_last_past_midnight(void **state)
{
    static const struct {
        const char *text;
        int hour, wait_hours;
    } cases[] = {
        {"02:00 1h", 1, 1},           {"02:00 1h", 2, 0},
        {"daily 02:00 1h", 3, 23},    {"Sat 02:00 4h", 0, 122},
        {"sun 23:00 2h", 0, 0},       {"Sun 23:00 2h", 1, 166},
        {"Mon-Fri 22:00 4h", 121, 0}, {"Mon-Fri 22:00 4h", 122, 68},
        {"Sat-Mon 05:00 1h", 6, 119}, {"Tue,Thu 00:00 1h", 25, 47},
        {"Wed 00:00 168h", 47, 0},
    };
    struct window w;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(window_parse(cases[i].text, &w, NULL), 0);
        assert_int_equal(window_wait_s(&w, MONDAY_S + cases[i].hour * HOUR_S),
                         cases[i].wait_hours * HOUR_S);
    }
}

static void a_malformed_window_is_refused(void **state)
{
    static const char *const cases[] = {
        "",           "Sat 02:00",   "24:00 1h",      "02:60 1h",      "02:00 9m",
        "02:00 169h", "Sa 02:00 1h", "Mon- 02:00 1h", "Mon, 02:00 1h", "Sat 02:00 4h CET"};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(window_parse(cases[i], &(struct window){0}, NULL), ERR_USAGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_window_opens_on_its_days_and_may_last_past_midnight),
        cmocka_unit_test(a_malformed_window_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
