#include "wire/etcd_range.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/util.h"

static void the_end_is_the_first_key_after_the_prefix(void **state)
{
    const struct slice cases[][2] = {
        {SLICE_LIT("/a/"), SLICE_LIT("/a0")},           {SLICE_LIT("\0"), SLICE_LIT("\x01")},
        {SLICE_LIT("\xff\xfe"), SLICE_LIT("\xff\xff")}, {SLICE_LIT("a\xff\xff"), SLICE_LIT("b")},
        {SLICE_LIT("\xff\xff"), SLICE_LIT("\0")},       {SLICE_EMPTY, SLICE_LIT("\0")},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t room[3];
        assert_true(slice_eq(etcd_prefix_end(cases[i][0], room), cases[i][1]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_is_the_first_key_after_the_prefix),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
