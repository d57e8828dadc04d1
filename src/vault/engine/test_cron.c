#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "base/rfc3339.h"
#include "base/util.h"
#include "vault/engine/cron.h"

static int64_t seconds(const char *time)
{
    uint64_t ns;

    assert_int_equal(rfc3339_read(slice_str(time), &ns), 0);
    return (int64_t)(ns / NS_PER_S);
}

static void the_next_time_is_found(void **state)
{
    static const struct {
        const char *schedule, *next;
    } cases[] = {
        {"* * * * *", "2025-03-05T10:31:00Z"},
        {"30 10 * * *", "2025-03-06T10:30:00Z"},
        {" 0\t 3 * * ? ", "2025-03-06T03:00:00Z"},
        {"*/20 * * * *", "2025-03-05T10:40:00Z"},
        {"5/10 * * * *", "2025-03-05T10:35:00Z"},
        {"0 1-9/4,23 * * *", "2025-03-05T23:00:00Z"},
        {"0 0 * * SAT", "2025-03-08T00:00:00Z"},
        {"0 0 * * 0", "2025-03-09T00:00:00Z"},
        {"0 0 1 jan-Feb *", "2026-01-01T00:00:00Z"},
        {"0 0 31 4,5 *", "2025-05-31T00:00:00Z"},
        {"0 0 29 2 *", "2028-02-29T00:00:00Z"},
        {"0 0 15 * fri", "2025-03-07T00:00:00Z"},
        {"0 0 6 * fri", "2025-03-06T00:00:00Z"},
        {"0 0 */10 * fri", "2025-03-07T00:00:00Z"},
        {"TZ=Europe/Paris 0 3 * * *", "2025-03-06T03:00:00Z"},
        {"CRON_TZ=UTC 0 3 * * *", "2025-03-06T03:00:00Z"},
    };
    struct err e = {0};
    struct cron c;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(cron_parse(slice_str(cases[i].schedule), &c, &e), 0);
        assert_int_equal(cron_next(&c, seconds("2025-03-05T10:30:00Z")), seconds(cases[i].next));
    }
}

static void what_is_no_schedule_is_refused(void **state)
{
    static const char *const cases[] = {
        "",           "* * * *",    "* * * * * *", "60 * * * *",     "* 24 * * *",     "* * 0 * *",
        "* * * 13 *", "* * * * 7",  "5-1 * * * *", "*/0 * * * *",    "1, * * * *",     "1- * * * *",
        "1x * * * *", "0 0 30 2 *", "@daily",      "* * * * monday", "TZ=Europe/Paris"};
    struct err e = {0};
    struct cron c;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(cron_parse(slice_str(cases[i]), &c, &e), ERR_MALFORMED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_next_time_is_found),
        cmocka_unit_test(what_is_no_schedule_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
