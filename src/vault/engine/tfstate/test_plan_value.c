#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/engine/tfstate/plan_value.h"

/* A map whose one key is "k". */
#define VALUE(bytes) SLICE_LIT("\x81\xa1k" bytes)

static void known_values_have_paths_and_no_prefix_is_valid(void **state)
{
    const struct {
        struct slice value;
        const char *paths;
    } cases[] = {
        {VALUE("\xc2"), "[\"k\"]"},
        {VALUE("\xd1\0\0"), "[\"k\"]"},
        {VALUE("\xcb\0\0\0\0\0\0\0\0"), "[\"k\"]"},
        {VALUE("\xda\0\1x"), "[\"k\"]"},
        {VALUE("\x94\xc0\xa0\x80\x90"), "[]"},
        {VALUE("\x92\xd4\0\0\xc7\3\x0c\x81\1\xc2"), "[]"},
        {VALUE("\xdc\0\2\xc0\xff"), "[\"k.1\"]"},
        {VALUE("\x92\xc4\1t\xde\0\1\xa1x\0"), "[\"k.x\"]"},
    };
    struct json *paths;
    struct arena a;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(plan_value_paths(&a, cases[i].value, &paths), 0);
        assert_true(slice_eq_str(json_text(&a, paths), cases[i].paths));
        for (size_t n = 0; n < cases[i].value.n; n++)
            assert_int_equal(plan_value_paths(&a, slice_of(cases[i].value.p, n), &paths),
                             ERR_MALFORMED);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_values_have_paths_and_no_prefix_is_valid),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
