#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "vulcand/expr/predicate.h"

static double call(void *ctx, enum predicate_function function, const double *args)
{
    const double results[] = {
        [PREDICATE_IS_NETWORK_ERROR] = 1,
        [PREDICATE_ATTEMPTS] = 2,
        [PREDICATE_RESPONSE_CODE] = 502,
        [PREDICATE_NETWORK_ERROR_RATIO] = 0.5,
        [PREDICATE_LATENCY_AT_QUANTILE_MS] = args[0],
        [PREDICATE_RESPONSE_CODE_RATIO] = args[3] / args[1],
    };
    return results[function];
}

static void predicates_are_typed_and_evaluated_as_in_go(void **state)
{
    static const struct {
        const char *text;
        int want;
        enum predicate_language language;
    } cases[] = {
        {"IsNetworkError()", 1},
        {"Attempts() < 2", 0},
        {"Attempts() <= 2", 1},
        {"Attempts() > 2", 0},
        {"Attempts() >= 02", 1},
        {"(ResponseCode()) != (502)", 0},
        {"RequestMethod() == `GET` && RequestMethod() != \"PUT\"", 1},
        {"IsNetworkError() || Attempts() == 1 && Attempts() == 3", 1},
        {"(IsNetworkError() || Attempts() == 1) && Attempts() == 3", 0},
        {"Attempts()", -EINVAL},
        {"2 > Attempts()", -EINVAL},
        {"Attempts() < 2.0", -EINVAL},
        {"Attempts() < 0x2", -EINVAL},
        {"Attempts() < 2 < 3", -EINVAL},
        {"IsNetworkError() == 1", -EINVAL},
        {"RequestMethod() < `GET`", -EINVAL},
        {"NetworkErrorRatio() > 0.1", -EINVAL},
        {"NetworkErrorRatio() > .1", 1, PREDICATE_CONDITION},
        {"LatencyAtQuantileMS(50.0) == 50", 1, PREDICATE_CONDITION},
        {"ResponseCodeRatio(500, 600, 0, 300) == 5e-1", 1, PREDICATE_CONDITION},
        {"NetworkErrorRatio() > 1", -EINVAL, PREDICATE_CONDITION},
        {"LatencyAtQuantileMS(50) > 1", -EINVAL, PREDICATE_CONDITION},
        {"ResponseCodeRatio(1, 2, 3, 4, 5) > 1.0", -EINVAL, PREDICATE_CONDITION},
    };
    const struct predicate_input input = {SLICE_LIT("GET"), call};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct predicate *p = NULL;
        int r =
            predicate_new(cases[i].language, cases[i].text, &p, NULL) ?: predicate_holds(p, &input);
        predicate_free(p);
        if (r != cases[i].want)
            fail_msg("%s gives %d", cases[i].text, r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(predicates_are_typed_and_evaluated_as_in_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
