#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "vulcand/stats/stats.h"

static void counters_cover_ten_seconds_and_latencies_a_minute(void **state)
{
    struct stats *s = NULL;
    struct stats_summary sum;

    for (uint64_t t = 100; t < 120; t++)
        stats_record(&s, t % 2 ? 200 : 502, NS_PER_MS, t * NS_PER_S);
    stats_summarize(s, 119 * NS_PER_S, &sum);
    assert_int_equal(sum.total, 10);
    assert_int_equal(sum.n_codes, 2);
    assert_int_equal(sum.codes[0].code, 200);
    assert_true(stats_net_error_ratio(&sum) == 0.5);
    assert_true(stats_code_ratio(&sum, 500, 600, 200, 300) == 1);
    assert_true(stats_code_ratio(&sum, 500, 600, 0, 200) == 0);
    stats_summarize(s, 128 * NS_PER_S, &sum);
    assert_int_equal(sum.total, 1);
    assert_int_equal(sum.n_codes, 1);
    assert_in_range(stats_latency_ns(s, 50, 169 * NS_PER_S), 970000, 1030000);
    assert_int_equal(stats_latency_ns(s, 50, 170 * NS_PER_S), 0);
    stats_free(s);
}

static void quantiles_are_exact_to_three_percent_at_every_scale(void **state)
{
    struct stats_summary sum;

    for (uint64_t unit = NS_PER_US; unit <= NS_PER_S; unit *= 10) {
        struct stats *s = NULL;
        for (uint64_t i = 1; i <= 1000; i++)
            stats_record(&s, 200, i * unit, 0);
        stats_summarize(s, 0, &sum);
        for (int i = 0; i < STATS_QUANTILES; i++) {
            uint64_t want = (uint64_t)(stats_quantiles[i] * 10) * unit;
            assert_in_range(sum.latency_ns[i], want - want / 31, want + want / 31);
        }
        stats_record(&s, 200, UINT64_MAX, 0);
        assert_true(stats_latency_ns(s, 200, 0) > 3600 * NS_PER_S);
        stats_free(s);
    }
}

static void a_quantile_needs_half_a_round_trip(void **state)
{
    struct stats *s = NULL;

    stats_record(&s, 200, NS_PER_S, 0);
    assert_int_not_equal(stats_latency_ns(s, 50, 0), 0);
    assert_int_equal(stats_latency_ns(s, 40, 0), 0);
    stats_record(&s, 200, NS_PER_S, 0);
    assert_int_not_equal(stats_latency_ns(s, 40, 0), 0);
    assert_int_equal(stats_latency_ns(s, 0, 0), 0);
    stats_free(s);
}

static void many_codes_do_not_hide_network_errors(void **state)
{
    struct stats *s = NULL;
    struct stats_summary sum;

    for (int code = 200; code < 600; code++)
        stats_record(&s, code, 0, 0);
    stats_count(s, 0, &sum);
    assert_int_equal(sum.n_codes, STATS_CODES_MAX);
    assert_int_equal(sum.total, 400);
    assert_int_equal(sum.net_errors, 2);
    stats_record(&s, 404, 0, 10 * NS_PER_S);
    stats_count(s, 10 * NS_PER_S, &sum);
    assert_int_equal(sum.codes[0].code, 404);
    stats_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counters_cover_ten_seconds_and_latencies_a_minute),
        cmocka_unit_test(quantiles_are_exact_to_three_percent_at_every_scale),
        cmocka_unit_test(a_quantile_needs_half_a_round_trip),
        cmocka_unit_test(many_codes_do_not_hide_network_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
