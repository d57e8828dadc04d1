#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "drill/experiment/document.h"
#include "drill/experiment/redact.h"

static void no_part_of_a_secret_is_left(void **state)
{
    static const struct {
        const char *text;
        size_t max;
        const char *expected;
    } cases[] = {
        {"nothing here", 99, "nothing here"},
        {"<abcd> <abcdef> <1234>", 99, "<***> <***> <***>"},
        {"x\"y z, x\\\"y z\\n, x%22y%20z%0A, x%22y+z%0A", 99, "***, ***, ***, ***"},
        {"..abcd and more", 4, "..***[cut]"},
        {"x\u20ac\u20ac", 2, "x\u20ac[cut]"},
    };
    struct json *secrets;
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(
        json_parse(&a, SLICE_LIT("[\"abcd\", {\"k\": [\"cdef\", 1234, \"\"]}, \"x\\\"y z\\n\"]"),
                   &secrets, NULL),
        0);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(document_text(&a, redact_text(&a, redact_patterns(&a, secrets),
                                                          slice_str(cases[i].text), cases[i].max)),
                            cases[i].expected);
    arena_deinit(&a);
}

static void keys_and_numbers_of_a_response_are_redacted(void **state)
{
    struct json *secrets, *output;
    struct arena a;

    arena_init(&a, 1 << 20);
    assert_int_equal(json_parse(&a, SLICE_LIT("[\"abcd\", 200]"), &secrets, NULL), 0);
    assert_int_equal(json_parse(&a, SLICE_LIT("{\"status\": 200, \"body\": {\"abcd\": [200, 7]}}"),
                                &output, NULL),
                     0);
    assert_string_equal(document_text(&a, redact_output(&a, redact_patterns(&a, secrets), output)),
                        "{\"status\":200,\"body\":{\"***\":[\"***\",7]}}");
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_part_of_a_secret_is_left),
        cmocka_unit_test(keys_and_numbers_of_a_response_are_redacted),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
