#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "consul-template/secrets.h"

static void answers_are_asked_for_again_before_they_end(void **state)
{
    static const struct {
        const char *answer;
        double soonest, latest;
        bool renew;
    } cases[] = {
        {"{}", 255, 285, false}, /* nothing tells the end: 90 % of 5 minutes */
        {"{\"lease_duration\": 0}", 255, 285, false},
        {"{\"lease_duration\": 1000}", 850, 950, false},
        {"{\"lease_duration\": 900, \"lease_id\": \"a\", \"renewable\": true}", 150, 300, true},
        {"{\"lease_duration\": 900, \"renewable\": true}", 765, 855, false},
        {"{\"auth\": {\"lease_duration\": 100}}", 85, 95, false},
        {"{\"auth\": {\"client_token\": \"t\", \"lease_duration\": 90, \"renewable\": true}}", 15,
         30, true},
        {"{\"data\": {\"certificate\": \"x\", \"expiration\": 1100}}", 85, 95, false},
        {"{\"data\": {\"secret_id\": \"x\", \"secret_id_ttl\": 99}}", 85, 95, false},
        {"{\"data\": {\"rotation_period\": 9, \"ttl\": 99}}", 100, 100, false},
    };
    struct arena a;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *answer;
        bool renew;
        assert_int_equal(json_parse(&a, slice_str(cases[i].answer), &answer, NULL), 0);
        const double soonest = secret_wait_s(answer, 300, 0.9, 1000, 0, &renew);
        assert_int_equal(renew, cases[i].renew);
        const double latest = secret_wait_s(answer, 300, 0.9, 1000, 1, &renew);
        assert_float_equal(soonest, cases[i].soonest, 0.01);
        assert_float_equal(latest, cases[i].latest, 0.01);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_are_asked_for_again_before_they_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
