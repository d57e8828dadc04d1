#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "template/format.h"

#define KEYS 2000

static void maps_stand_in_the_order_of_keys(void **state)
{
    struct arena a;
    char keys[KEYS][8];

    arena_init(&a, 1 << 20);
    struct value_map *m = value_map_new(&a, VALUE_ANY);
    /* 7 and KEYS have no common factor: every key once, in no order. */
    for (size_t i = 0; i < KEYS; i++) {
        size_t k = i * 7 % KEYS;
        snprintf(keys[k], sizeof keys[k], "%05zu", k);
        assert_int_equal(value_map_set(&a, m, slice_str(keys[k]), value_int((int64_t)k)), 0);
    }
    assert_int_equal(value_map_set(&a, m, slice_str(keys[5]), value_int(-1)), 0);
    assert_int_equal(m->n, KEYS);
    for (size_t i = 0; i < KEYS; i++) {
        assert_true(slice_eq_str(value_map_at(m, i)->key, keys[i]));
        assert_int_equal(value_map_get(m, slice_str(keys[i]))->i, i == 5 ? -1 : (int64_t)i);
    }
    assert_null(value_map_get(m, SLICE_LIT("x")));
    arena_deinit(&a);
}

/* Each step sets or removes a key, and some read the members in order. */
static void a_map_agrees_with_a_plain_table(void **state)
{
    char keys[KEYS][8];
    bool has[KEYS] = {0};
    uint32_t x = 1;
    struct arena a;

    arena_init(&a, 1 << 20);
    struct value_map *m = value_map_new(&a, VALUE_ANY);
    for (size_t k = 0; k < KEYS; k++)
        snprintf(keys[k], sizeof keys[k], "%05zu", k);
    for (int step = 0; step < 3 * KEYS; step++) {
        x = x * 1664525 + 1013904223;
        const size_t k = (x >> 8) % KEYS;
        assert_int_equal(value_map_get(m, slice_str(keys[k])) != NULL, has[k]);
        has[k] = step % 301 != 0;
        if (has[k])
            assert_int_equal(value_map_set(&a, m, slice_str(keys[k]), value_int(step)), 0);
        else
            value_map_remove(m, slice_str(keys[k]));
        for (size_t i = 0, at = 0; step % 173 == 0 && i < KEYS; i++)
            assert_true(!has[i] || slice_eq_str(value_map_at(m, at++)->key, keys[i]));
    }
    arena_deinit(&a);
}

static void fractions_have_the_fewest_digits(void **state)
{
    static const struct {
        double v;
        const char *want;
    } cases[] = {
        {0, "0"},
        {-0.0, "-0"},
        {1, "1"},
        {0.1, "0.1"},
        {-2.5, "-2.5"},
        {123456, "123456"},
        {100000, "100000"},
        {1000000, "1e+06"},
        {12345678, "1.2345678e+07"},
        {0.0001, "0.0001"},
        {0.00001, "1e-05"},
        {123456.789, "123456.789"},
        {1.0 / 3, "0.3333333333333333"},
        {5e-324, "5e-324"},
        {1.7976931348623157e308, "1.7976931348623157e+308"},
        {2.2250738585072014e-308, "2.2250738585072014e-308"},
        {9007199254740993.0, "9.007199254740992e+15"},
        {1.0 / 0.0, "+Inf"},
    };
    char out[FORMAT_FLOAT_MAX];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(format_float(cases[i].v, out), cases[i].want);
}

static void verbs_print_as_in_go(void **state)
{
    static const struct {
        const char *format, *want;
    } cases[] = {
        {"%d|%5d|%-5d|%05d|%x", "7|    7|7    |00007|%!x(MISSING)"},
        {"%s", "%!s(int=7)%!(EXTRA int=7, int=7, int=7)"},
        {"%[4]q %c %%", "'\\a' %!c(MISSING) %"},
        {"%*d %d", "      7 7%!(EXTRA int=7)"},
        {"%d %d %d %d %", "7 7 7 7 %!(NOVERB)"},
    };
    const struct value sevens[] = {value_int(7), value_int(7), value_int(7), value_int(7)};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buf out;
        buf_init(&out, 1000);
        assert_int_equal(format_printf(&out, slice_str(cases[i].format), sevens, 4), 0);
        assert_string_equal(buf_cstr(&out), cases[i].want);
        buf_deinit(&out);
    }
}

static void lists_in_themselves_end(void **state)
{
    struct value items[1];
    struct value_list l = {.of = VALUE_ANY, .items = items, .n = 1};
    struct buf out;

    buf_init(&out, 100000);
    items[0] = value_of_list(&l);
    assert_int_equal(format_value(&out, items[0]), ERR_LIMIT);
    buf_deinit(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(maps_stand_in_the_order_of_keys),
        cmocka_unit_test(a_map_agrees_with_a_plain_table),
        cmocka_unit_test(fractions_have_the_fewest_digits),
        cmocka_unit_test(verbs_print_as_in_go),
        cmocka_unit_test(lists_in_themselves_end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
