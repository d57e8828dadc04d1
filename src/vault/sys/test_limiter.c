#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/clock.h"
#include "vault/sys/limiter.h"

#define CALLER 42

static int set_up(void **state)
{
    *state = limiter_new();
    return 0;
}

static int tear_down(void **state)
{
    limiter_free(*state);
    return 0;
}

static void the_rate_is_allowed_and_no_more(void **state)
{
    struct limit limit = {.rate = 3, .interval_ns = NS_PER_S};

    for (uint64_t i = 0; i < 3; i++) {
        struct limit_verdict v = limiter_take(*state, CALLER, &limit, NS_PER_S + i);
        assert_true(v.allowed);
        assert_int_equal(v.remaining, 2 - i);
    }
    struct limit_verdict v = limiter_take(*state, CALLER, &limit, NS_PER_S + NS_PER_S / 4);
    assert_false(v.allowed);
    assert_int_equal(v.remaining, 0);
    assert_int_equal(v.wait_ns, NS_PER_S * 3 / 4);
}

static void a_call_that_was_overtaken_does_not_reset_the_count(void **state)
{
    struct limit limit = {.rate = 1, .interval_ns = NS_PER_S};

    assert_true(limiter_take(*state, CALLER, &limit, 2).allowed);
    assert_false(limiter_take(*state, CALLER, &limit, 1).allowed);
    assert_false(limiter_take(*state, CALLER, &limit, 3).allowed);
}

static void the_next_interval_begins_anew(void **state)
{
    struct limit limit = {.rate = 1, .interval_ns = NS_PER_S};

    assert_true(limiter_take(*state, CALLER, &limit, 1).allowed);
    assert_false(limiter_take(*state, CALLER, &limit, NS_PER_S).allowed);
    assert_true(limiter_take(*state, CALLER, &limit, NS_PER_S + 1).allowed);
    assert_false(limiter_take(*state, CALLER, &limit, NS_PER_S + 2).allowed);
}

static void callers_do_not_share(void **state)
{
    struct limit limit = {.rate = 1, .interval_ns = NS_PER_S};

    assert_true(limiter_take(*state, CALLER, &limit, 1).allowed);
    assert_true(limiter_take(*state, CALLER + 1, &limit, 1).allowed);
    assert_true(limiter_take(*state, CALLER + LIMITER_SETS, &limit, 1).allowed); /* of its set */
    assert_false(limiter_take(*state, CALLER, &limit, 2).allowed);
}

static void who_is_blocked_waits_for_the_end_of_it(void **state)
{
    struct limit limit = {.rate = 1, .interval_ns = NS_PER_S, .block_ns = 10 * NS_PER_S};

    assert_true(limiter_take(*state, CALLER, &limit, 1).allowed);
    struct limit_verdict v = limiter_take(*state, CALLER, &limit, 2);
    assert_false(v.allowed);
    assert_int_equal(v.wait_ns, 10 * NS_PER_S);
    v = limiter_take(*state, CALLER, &limit, 5 * NS_PER_S + 2); /* intervals passed meanwhile */
    assert_false(v.allowed);
    assert_int_equal(v.wait_ns, 5 * NS_PER_S);
    assert_true(limiter_take(*state, CALLER, &limit, 10 * NS_PER_S + 2).allowed);
}

static void many_callers_wash_out_the_oldest_only(void **state)
{
    struct limit limit = {.rate = 1, .interval_ns = 1000 * NS_PER_S};

    for (uint64_t i = 0; i <= LIMITER_WAYS; i++)
        assert_true(limiter_take(*state, CALLER + i * LIMITER_SETS, &limit, 1 + i).allowed);
    /* The last of them took the first one's place; the others are remembered. */
    for (uint64_t i = 1; i <= LIMITER_WAYS; i++)
        assert_false(limiter_take(*state, CALLER + i * LIMITER_SETS, &limit, 10).allowed);
    assert_true(limiter_take(*state, CALLER, &limit, 10).allowed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_rate_is_allowed_and_no_more, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_call_that_was_overtaken_does_not_reset_the_count, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_next_interval_begins_anew, set_up, tear_down),
        cmocka_unit_test_setup_teardown(callers_do_not_share, set_up, tear_down),
        cmocka_unit_test_setup_teardown(who_is_blocked_waits_for_the_end_of_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(many_callers_wash_out_the_oldest_only, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
