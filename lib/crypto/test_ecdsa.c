#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/util.h"
#include "crypto/ecdsa.h"

static void signatures_convert_both_ways(void **state)
{
    const struct {
        struct slice raw, der;
    } cases[] = {
        {SLICE_LIT("\x01\x02\x03\x04"), SLICE_LIT("\x30\x08\x02\x02\x01\x02\x02\x02\x03\x04")},
        {SLICE_LIT("\x00\x02\x80\x04"), SLICE_LIT("\x30\x08\x02\x01\x02\x02\x03\x00\x80\x04")},
        {SLICE_LIT("\x00\x00\x00\x80"), SLICE_LIT("\x30\x07\x02\x01\x00\x02\x02\x00\x80")},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        uint8_t der[4 + ECDSA_DER_OVERHEAD], raw[4];

        assert_true(slice_eq(ecdsa_raw_to_der(cases[i].raw, der, sizeof der), cases[i].der));
        assert_int_equal(ecdsa_der_to_raw(cases[i].der, 16, raw), 0);
        assert_memory_equal(raw, cases[i].raw.p, sizeof raw);
    }
}

static void what_does_not_fit_is_refused(void **state)
{
    uint8_t out[8];

    assert_int_equal(ecdsa_raw_to_der(SLICE_LIT("abcd"), out, sizeof out).n, 0);
    assert_int_equal(ecdsa_der_to_raw(SLICE_LIT("\x30\x07\x02\x02\x01\x02\x02\x01\x03"), 8, out),
                     -EINVAL);
    assert_int_equal(ecdsa_der_to_raw(SLICE_LIT("\x30\x07"), 8, out), -EINVAL);
    assert_int_equal(ecdsa_der_to_raw(SLICE_EMPTY, 8, out), -EINVAL);
    assert_int_equal(ecdsa_raw_bytes(521), 132);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(signatures_convert_both_ways),
        cmocka_unit_test(what_does_not_fit_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
