#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "aws/text.h"

static struct arena a;

static void a_response_is_one_whole_element(void **state)
{
    static const char *const others[] = {
        "", "<R", "<R>", "<Rx></R>", "{\"a\":\"<R></R>\"}", "<O><R></R></O>", "<R></R><R></R>"};

    assert_true(aws_xml_is(slice_str("<?xml version=\"1.0\"?>\n<R xmlns=\"x\"><A/></R>\n"), "R"));
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(aws_xml_is(slice_str(others[i]), "R"));
}

static void elements_come_in_order_and_unescaped(void **state)
{
    struct slice xml = slice_str("<Ab>0</Ab><A>\n 1&amp;lt;&quot; </A><A>2</A><A>cut");

    assert_string_equal(aws_xml_next(&a, &xml, "A"), "1&lt;\"");
    assert_string_equal(aws_xml_next(&a, &xml, "A"), "2");
    assert_string_equal(aws_xml_next(&a, &xml, "A"), "");
    xml = slice_str("<PolicyDocument>%7B%20%7D</PolicyDocument>");
    assert_true(slice_eq_str(aws_xml_policy(&a, xml), "{ }"));
}

static void an_error_keeps_only_its_first_line(void **state)
{
    static const char *const bodies[] = {"<Code>C</Code><Message>m\ntoken</Message>",
                                         "{\"__type\":\"x#C\",\"message\":\"m\\ntoken\"}",
                                         "{\"__type\":\"C\",\"Message\":\"m\"}"};
    const char *message = NULL;

    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        assert_string_equal(aws_error_code(&a, slice_str(bodies[i]), &message), "C");
        assert_string_equal(message, "m");
    }
}

static void a_profile_has_only_its_own_settings(void **state)
{
    const struct slice file = slice_str("\xef\xbb\xbf[a]\r\n#k=0\r\nK = 1=\r\n\n[b]\n[c] ;\nk=3");

    assert_string_equal(aws_profile_value(&a, file, "a", "k"), "1=");
    assert_string_equal(aws_profile_value(&a, file, "b", "k"), "");
    assert_string_equal(aws_profile_value(&a, file, "c", "k"), "3");
}

static void only_a_region_has_endpoints(void **state)
{
    static const char *const cases[][3] = {
        {"kms", "eu-west-1", "https://kms.eu-west-1.amazonaws.com"},
        {"sts", "cn-north-1", "https://sts.cn-north-1.amazonaws.com.cn"},
        {"iam", "eu-west-1", "https://iam.amazonaws.com"},
        {"iam", "us-gov-east-1", "https://iam.us-gov.amazonaws.com"},
        {"sts", "", ""},
        {"sts", "s3-us-west-2", ""},
        {"sts", "ec2", ""},
        {"sts", "eu-west-1.example.com/", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(aws_endpoint(&a, cases[i][0], cases[i][1]), cases[i][2]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_response_is_one_whole_element),
        cmocka_unit_test(elements_come_in_order_and_unescaped),
        cmocka_unit_test(an_error_keeps_only_its_first_line),
        cmocka_unit_test(a_profile_has_only_its_own_settings),
        cmocka_unit_test(only_a_region_has_endpoints),
    };

    arena_init(&a, (size_t)1 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&a);
    return failed;
}
