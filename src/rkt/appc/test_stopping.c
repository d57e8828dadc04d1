#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include <signal.h>

#include "base/util.h"
#include "rkt/appc/stopping.h"

static void a_signal_has_a_name_or_a_number(void **state)
{
    static const struct {
        const char *text;
        int number;
    } cases[] = {{"HUP", SIGHUP}, {"sigusr1", SIGUSR1}, {"9", SIGKILL}, {"", 0},
                 {"0", 0},        {"SIG", 0},           {"65", 0},      {"HUPP", 0}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(stop_signal_parse(cases[i].text), cases[i].number);
}

static void a_timeout_is_seconds_or_a_duration(void **state)
{
    static const struct {
        const char *text;
        uint64_t ns;
    } cases[] = {{"0", 0},
                 {"25", 25 * NS_PER_S},
                 {"1m30s", 90 * NS_PER_S},
                 {"50ms", 50 * NS_PER_MS},
                 {"-1", STOP_TIMEOUT_NONE},
                 {"99999999999999999999", STOP_TIMEOUT_NONE}};
    static const char *const wrong[] = {"", "-", "soon", "1.5", "-1s", "1 "};
    uint64_t ns;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(stop_timeout_parse(cases[i].text, &ns), 0);
        assert_int_equal(ns, cases[i].ns);
    }
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(stop_timeout_parse(wrong[i], &ns), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_signal_has_a_name_or_a_number),
        cmocka_unit_test(a_timeout_is_seconds_or_a_duration),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
