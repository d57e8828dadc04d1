#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "drill/report/outcome.h"

static void only_a_drill_without_findings_passes(void **state)
{
    for (unsigned set = 0; set < 1U << FINDINGS; set++) {
        const struct outcome *outcome;
        bool found[FINDINGS];

        for (unsigned i = 0; i < FINDINGS; i++)
            found[i] = set >> i & 1;
        outcome = outcome_decide(found);
        assert_int_equal(outcome->passed, set == 0);
        assert_int_equal(outcome->exit_status,
                         found[FOUND_UNDO_FAILED] ? 4 : (set & ~(1U << FOUND_DRY_RUN)) != 0);
        assert_ptr_equal(outcome_named(slice_str(outcome->name)), outcome);
    }
    assert_false(outcome_named(SLICE_EMPTY)->passed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_drill_without_findings_passes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
