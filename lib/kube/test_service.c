#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kube/service.h"

#define ANNOTATED(ranges)                                                                          \
    "\"metadata\": {\"annotations\": {\"" KUBE_RANGES_ANNOTATION "\": \"" ranges "\"}}"

static void only_a_restriction_that_the_field_lacks_is_ignored(void **state)
{
    static const struct {
        const char *service;
        bool is_ignored;
    } cases[] = {
        {"{}", false},
        {"{" ANNOTATED("") "}", false},
        {"{" ANNOTATED("192.0.2.0/24") "}", true},
        {"{" ANNOTATED("192.0.2.0/24,") "}", true},
        {"{" ANNOTATED("10.0.0.0/0x, 0.0.0.0/01") "}", true},
        {"{" ANNOTATED("::/0") "}", true},
        {"{" ANNOTATED("0.0.0.0/0") "}", false},
        {"{" ANNOTATED("::/0, 0.0.0.0/0\\n") "}", false},
        {"{" ANNOTATED("192.0.2.0/24") ", \"spec\": {\"loadBalancerSourceRanges\": [\"::/0\"]}}",
         false},
    };
    struct arena a;

    arena_init(&a, (size_t)1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *service = NULL;

        assert_int_equal(json_parse(&a, slice_str(cases[i].service), &service, NULL), 0);
        assert_int_equal(kube_service_has_ignored_ranges(service), cases[i].is_ignored);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_restriction_that_the_field_lacks_is_ignored)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
