#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/buf.h"
#include "template/yaml_value.h"

static void what_is_read_is_written_as_go_does(void **state)
{
    static const char *const cases[][2] = {
        {"b: [1, 0x10, 1.5, yes, ~, 'q']\na: {}",
         "a: {}\nb:\n- 1\n- 16\n- 1.5\n- true\n- null\n- q\n"},
        {"a10: 1\na2: 2", "a2: 2\na10: 1\n"},
        {"a: '12'\nb: '1:30'\nc: '2001-1-31'\nd: 'no'\ne: ''",
         "a: \"12\"\nb: \"1:30\"\nc: \"2001-1-31\"\nd: \"no\"\ne: \"\"\n"},
        {"a: |\n  x\n  y\n", "a: |\n  x\n  y\n"},
        {"a: &x [1]\nb: *x", "a:\n- 1\nb:\n- 1\n"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf out = {.max = 10000};
        struct value v;
        struct arena a;
        arena_init(&a, 1 << 20);
        assert_int_equal(yaml_to_value(&a, slice_str(cases[i][0]), &v, NULL), 0);
        assert_int_equal(yaml_from_value(v, &out, NULL), 0);
        assert_string_equal(buf_cstr(&out), cases[i][1]);
        arena_deinit(&a);
    }
}

/* Ten lists of ten aliases each are 10^10 values. */
static void aliases_do_not_multiply_without_end(void **state)
{
    cleanup_buf struct buf text = {.max = 10000};
    struct err e = {0};
    struct value v;
    struct arena a;

    buf_append_str(&text, "a0: &a0 [x]\n");
    for (int i = 1; i <= 10; i++) {
        buf_printf(&text, "a%d: &a%d [", i, i);
        for (int k = 0; k < 10; k++)
            buf_printf(&text, "*a%d%s", i - 1, k < 9 ? "," : "]\n");
    }
    arena_init(&a, (size_t)1 << 30);
    assert_int_equal(yaml_to_value(&a, buf_slice(&text), &v, &e), ERR_LIMIT);
    arena_deinit(&a);
}

static void mistakes_have_their_line(void **state)
{
    struct err e = {0};
    struct value v;
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(yaml_to_value(&a, SLICE_LIT("a: 1\nb: ]\n"), &v, &e), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "line 2"));
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_read_is_written_as_go_does),
        cmocka_unit_test(aliases_do_not_multiply_without_end),
        cmocka_unit_test(mistakes_have_their_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
