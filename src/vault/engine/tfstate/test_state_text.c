#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/util.h"
#include "vault/engine/tfstate/state_text.h"

static void names_are_plain_segments(void **state)
{
    static const char *const good[] = {"a", "shop/db", "_x/v1.2/eu-west", "A/0"};
    static const char *const bad[] = {"",   "/a",  "a/",  "a//b", "a/./b",   "a/../b",
                                      "-a", "a b", "a?b", "a%2f", "\xc3\xa4"};

    for (size_t i = 0; i < ARRAY_LEN(good); i++)
        assert_true(state_name_is_valid(slice_str(good[i])));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_false(state_name_is_valid(slice_str(bad[i])));
}

static void only_the_top_level_counts(void **state)
{
    static const struct {
        const char *text, *lineage;
        int64_t serial;
    } cases[] = {
        {"{\"serial\":3,\"lineage\":\"a\"}", "a", 3},
        {" {\r\n \"lineage\" : \"\" ,\r\n \"serial\" : 0 \r\n}\n", "", 0},
        {"{\"serial\":1,\"lineage\":\"a\",\"r\":[{\"serial\":9,\"lineage\":\"b\"}]}", "a", 1},
        {"{\"x\":\"\\\",\\\"serial\\\":9}\\\\\",\"serial\":2,\"lineage\":\"a:b,c\"}", "a:b,c", 2},
    };
    struct state_head head;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(state_head_read(slice_str(cases[i].text), &head), 0);
        assert_int_equal(head.serial, cases[i].serial);
        assert_true(slice_eq_str(head.lineage, cases[i].lineage));
    }
}

static void other_texts_are_refused(void **state)
{
    static const char *const texts[] = {
        "",
        "{}",
        "[1]",
        "{\"serial\":1}",
        "{\"serial\":-1,\"lineage\":\"a\"}",
        "{\"serial\":\"1\",\"lineage\":\"a\"}",
        "{\"serial\":1,\"lineage\":7}",
        "{\"serial\":1,\"lineage\":\"a\",\"r\":[{}",
        "{\"serial\":1,\"lineage\":\"a\",\"r\":\"}",
        "{\"serial\":1,\"lineage\":\"a\",\"r\":\"\\}",
        "{\"serial\":1,\"lineage\":\"a\"}{}",
    };
    struct state_head head;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_int_equal(state_head_read(slice_str(texts[i]), &head), -EINVAL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_plain_segments),
        cmocka_unit_test(only_the_top_level_counts),
        cmocka_unit_test(other_texts_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
