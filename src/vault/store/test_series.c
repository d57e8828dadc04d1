#include "vault/store/series.h"

#include <math.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
#include "vault/store/store_testing.h"

static void quantiles_are_within_an_eighth(void **state)
{
    for (uint64_t unit_ns = 10; unit_ns < 1000 * NS_PER_S; unit_ns *= 7) {
        struct summary s = {0};
        for (uint64_t i = 1; i <= 1000; i++)
            summary_observe(&s, i * unit_ns, 0);
        for (uint64_t i = 10; i <= 1000; i += 10) {
            const double ns = summary_quantile(&s, (double)i / 1000) * NS_PER_MS;
            assert_true(fabs(ns / (double)(i * unit_ns) - 1) < 0.126);
        }
    }
}

static double slowest_at(struct summary *s, uint64_t window)
{
    struct summary all = {0};

    summary_merge(&all, s, window * SUMMARY_WINDOW_NS);
    assert_int_equal(all.count, 2);
    return summary_quantile(&all, 1);
}

static void quantiles_forget_and_totals_do_not(void **state)
{
    struct summary s = {0};

    summary_observe(&s, UINT64_MAX, 4 * SUMMARY_WINDOW_NS);
    summary_observe(&s, 0, 5 * SUMMARY_WINDOW_NS);
    assert_true(slowest_at(&s, 5) > 1e9);
    assert_true(slowest_at(&s, 6) < 1e-3);
    assert_true(isnan(slowest_at(&s, 8)));
}

static void check_next(void *ctx, const char *const *id, uint64_t n, const struct summary *timer)
{
    assert_int_equal(strtol(id[4], NULL, 10), ++*(int *)ctx);
    assert_true(n == 2 && !timer && !id[5]);
}

static void a_set_is_sorted_and_bounded(void **state)
{
    struct series_set set = SERIES_SET_INIT;
    char text[SERIES_KEY_MAX + 1] = "";
    int seen = 0;

    series_add(&set, SERIES(memset(text, 'a', SERIES_KEY_MAX)), 1);
    series_add(&set, SERIES("a", "b", "\xff"), 1);
    for (int round = 0; round < 2; round++)
        for (int i = SERIES_MAX; i >= 0; i--) {
            (void)snprintf(text, sizeof text, "%05d", i);
            series_add(&set, SERIES("a", IN_CLUSTER, "b", text), 1);
        }
    assert_int_equal(series_each(&set, 0, check_next, &seen), 4);
    assert_int_equal(seen, SERIES_MAX);
    series_replace(&set, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quantiles_are_within_an_eighth),
        cmocka_unit_test(quantiles_forget_and_totals_do_not),
        cmocka_unit_test(a_set_is_sorted_and_bounded),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
