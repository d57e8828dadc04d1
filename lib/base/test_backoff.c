#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/backoff.h"
#include "base/util.h"

#define TOP  UINT64_MAX
#define HALF (UINT64_C(1) << 63)

static void delays_grow_up_to_the_maximum(void **state)
{
    static const struct {
        struct backoff backoff;
        uint64_t delays[5];
    } cases[] = {
        {{100, 1000, 2}, {100, 200, 400, 800, 1000}},
        {{1, 8, 2}, {1, 2, 4, 8, 8}},
        {{1, 9, 2}, {1, 2, 4, 8, 9}},
        {{5, 100, 3}, {5, 15, 45, 100, 100}},
        {{600, 300, 2}, {300, 300, 300, 300, 300}},
        {{0, 300, 2}, {0, 0, 0, 0, 0}},
        {{7, 0, 2}, {0, 0, 0, 0, 0}},
        {{HALF / 2, TOP, 2}, {HALF / 2, HALF, TOP, TOP, TOP}},
        {{HALF / 2, TOP, 1000}, {HALF / 2, TOP, TOP, TOP, TOP}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint64_t last = 0;

        for (size_t n = 0; n < ARRAY_LEN(cases[i].delays); n++) {
            last = backoff_next(&cases[i].backoff, last);
            assert_int_equal(last, cases[i].delays[n]);
            assert_int_equal(backoff_delay(&cases[i].backoff, n), cases[i].delays[n]);
        }
    }
}

static void any_number_of_retries_has_a_delay(void **state)
{
    assert_int_equal(backoff_delay(&(struct backoff){1, TOP, 2}, 63), HALF);
    assert_int_equal(backoff_delay(&(struct backoff){1, TOP, 2}, TOP), TOP);
    assert_int_equal(backoff_delay(&(struct backoff){0, TOP, 2}, TOP), 0);
}

static void jitter_covers_its_range_and_no_more(void **state)
{
    static const struct {
        unsigned percent;
        uint64_t delay, lowest, highest;
    } cases[] = {{50, 10, 5, 9},  {100, 10, 0, 9}, {10, 150, 135, 149},
                 {0, 10, 10, 10}, {50, 1, 1, 1},   {50, 0, 0, 0}};
    struct rng rng;

    rng_seed(&rng, 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct backoff b = {.jitter_percent = cases[i].percent};
        uint64_t lowest = TOP, highest = 0;

        for (int n = 0; n < 1000; n++) {
            uint64_t delay = backoff_jitter(&b, cases[i].delay, &rng);

            lowest = MIN(lowest, delay);
            highest = MAX(highest, delay);
        }
        assert_int_equal(lowest, cases[i].lowest);
        assert_int_equal(highest, cases[i].highest);
    }
    for (int n = 0; n < 1000; n++)
        assert_true(backoff_jitter(&(struct backoff){.jitter_percent = 50}, TOP, &rng) >= HALF);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(delays_grow_up_to_the_maximum),
        cmocka_unit_test(any_number_of_retries_has_a_delay),
        cmocka_unit_test(jitter_covers_its_range_and_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
