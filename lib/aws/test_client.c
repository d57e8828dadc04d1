/* What is sent to AWS, and what its responses mean. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "aws/aws_testing.h"

#define REFUSAL(code) "<Error><Code>" code "</Code><Message>why</Message></Error>"
#define USER          "<GetUserResponse><UserName>u</UserName></GetUserResponse>"

static int get_user(struct slice *ret_xml)
{
    const struct json *action =
        aws_action(&arena, "GetUser", "UserName", "a b&c", "Path", "", "Marker", NULL, NULL);

    return aws_query(&client, (struct aws_service){"iam", "eu-west-1", stub.url}, action, ret_xml,
                     &e);
}

/* Resolving makes no call. */
static void a_setting_precedes_the_environment_and_that_the_default(void **state)
{
    static const struct {
        struct aws_service given;
        const char *variables[2][2];
        const char *region, *endpoint; /* NULL stands for ERR_CONFIG. */
    } cases[] = {
        {{"sts"}, {{0}}, "us-east-1", "https://sts.us-east-1.amazonaws.com"},
        {{"iam", "eu-west-1"}, {{0}}, "us-east-1", "https://iam.amazonaws.com"},
        {{"iam", "cn-northwest-1"}, {{0}}, "cn-north-1", "https://iam.cn-north-1.amazonaws.com.cn"},
        {{"kms", "", "a.test:1"},
         {{"AWS_REGION", ""}, {"AWS_DEFAULT_REGION", "d"}},
         "d",
         "https://a.test:1"},
        {{"kms", NULL, "a.test"},
         {{"AWS_REGION", "r"}, {"AWS_DEFAULT_REGION", "d"}},
         "r",
         "https://a.test"},
        {{"kms", "g", "http://a.test"},
         {{"AWS_REGION", "r"}, {"AWS_ENDPOINT_URL_KMS", "http://b.test"}},
         "g",
         "http://a.test"},
        {{"kms", "g"},
         {{"AWS_ENDPOINT_URL_KMS", "http://b.test"}, {"AWS_ENDPOINT_URL", "http://c.test"}},
         "g",
         "http://b.test"},
        {{"iam", "g"},
         {{"AWS_ENDPOINT_URL_KMS", "http://b.test"}, {"AWS_ENDPOINT_URL", "http://c.test"}},
         "g",
         "http://c.test"},
        {{"sts", "s3"}},
        {{"sts", NULL, "ftp://a.test"}},
        {{"sts", NULL, "https://a.test/?Action=x"}},
    };

    arena_init(&arena, (size_t)1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct aws_service s = cases[i].given;
        forget_settings();
        for (size_t k = 0; k < 2 && cases[i].variables[k][0]; k++)
            setenv(cases[i].variables[k][0], cases[i].variables[k][1], 1);
        assert_int_equal(aws_service_resolve(&arena, &s, &e), cases[i].region ? 0 : ERR_CONFIG);
        if (!cases[i].region)
            continue;
        assert_string_equal(s.region, cases[i].region);
        assert_string_equal(s.endpoint, cases[i].endpoint);
    }
    arena_deinit(&arena);
}

static void a_query_is_a_form_that_is_signed_if_there_are_credentials(void **state)
{
    struct slice xml;

    begin();
    stub_add(&stub, 200, "", USER);
    stub_add(&stub, 200, "", USER);
    stub_start(&stub);
    assert_int_equal(get_user(NULL), 0);
    aws_client_close(&client);
    client.credentials = (struct aws_credentials){"KEY", "secret", "session"};
    assert_int_equal(get_user(&xml), 0);
    assert_true(slice_eq_str(xml, USER));
    end();
    assert_null(strstr(stub.requests[0], "Authorization"));
    const char *sent = stub.requests[1];
    assert_string_equal(strstr(sent, "\r\n\r\n") + 4,
                        "Action=GetUser&UserName=a+b%26c&Version=2010-05-08");
    assert_has(sent, "\r\nX-Amz-Security-Token: session\r\n");
    assert_has(sent, "\r\nAuthorization: AWS4-HMAC-SHA256 Credential=KEY/");
    assert_has(sent, "/eu-west-1/iam/aws4_request");
    assert_has(sent, "SignedHeaders=content-type;host;x-amz-date;x-amz-security-token");
    assert_null(strstr(sent, "secret"));
}

static void each_refusal_has_its_error_and_only_a_passing_one_is_repeated(void **state)
{
    static const struct {
        int status;
        const char *body;
        int result;
        const char *message;
    } cases[] = {
        {404, REFUSAL("NoSuchEntity"), ERR_NOT_FOUND, "iam:GetUser: NoSuchEntity: why"},
        {403, REFUSAL("AccessDenied"), ERR_PERMISSION_DENIED, "AccessDenied: why"},
        {400, REFUSAL("Throttling"), ERR_UNAVAILABLE, "Throttling: why"},
        {429, "", ERR_UNAVAILABLE, "status 429"},
        {500, "<html>", ERR_UNAVAILABLE, "status 500"},
        {307, "", ERR_PERMISSION_DENIED, "status 307"},
        {200, "<OtherResponse></OtherResponse>", ERR_MALFORMED, "not that of this action"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        begin();
        stub_add(&stub, cases[i].status, "Location: /elsewhere\r\n", cases[i].body);
        stub_start(&stub);
        client.retries = cases[i].result == ERR_UNAVAILABLE ? 0 : AWS_RETRIES;
        assert_int_equal(get_user(NULL), cases[i].result);
        assert_has(e.msg, cases[i].message);
        assert_false(client.timed_out);
        end();
        assert_int_equal(stub.nrequests, 1);
    }
}

static void a_throttled_call_is_repeated(void **state)
{
    begin();
    stub_add(&stub, 400, "", REFUSAL("Throttling"));
    stub_add(&stub, 200, "", USER);
    stub_start(&stub);
    client.retries = 1;
    assert_int_equal(get_user(NULL), 0);
    end();
    assert_string_equal(stub.requests[1], stub.requests[0]);
}

static void a_request_that_may_be_incomplete_or_ambiguous_is_not_sent(void **state)
{
    begin();
    stub_start(&stub);
    client.credentials = (struct aws_credentials){"KEY", "secret", "session\r\nX: y"};
    assert_int_equal(get_user(NULL), ERR_CONFIG);
    assert_null(strstr(e.msg, "session"));
    client.credentials.token = NULL;
    assert_int_equal(
        aws_query(&client, (struct aws_service){"iam", NULL, aws_fmt(&arena, "%s/?x", stub.url)},
                  aws_action(&arena, "GetUser", NULL), NULL, &e),
        ERR_CONFIG);
    assert_null(arena_alloc(&arena, (size_t)2 << 20));
    assert_int_equal(get_user(NULL), -ENOMEM);
    end();
    assert_int_equal(stub.nrequests, 0);
}

static void kms_speaks_json(void **state)
{
    const struct aws_service kms = {"kms", "eu-west-1", stub.url};
    struct json *response = NULL;

    begin();
    stub_add(&stub, 200, "", "{\"Plaintext\":\"eA==\"}");
    stub_add(&stub, 400, "", "{\"__type\":\"DisabledException\",\"message\":\"why\"}");
    stub_add(&stub, 200, "", "<html>");
    stub_start(&stub);
    struct json *body = json_obj(&arena);
    json_set_cstr(body, "KeyId", json_cstr(&arena, "k"));
    client.credentials = (struct aws_credentials){"KEY", "secret", ""};
    assert_int_equal(aws_kms(&client, kms, "Decrypt", body, &response, &e), 0);
    assert_string_equal(aws_member(&arena, response, "Plaintext"), "eA==");
    assert_int_equal(aws_kms(&client, kms, "Decrypt", body, &response, &e), ERR_PERMISSION_DENIED);
    assert_has(e.msg, "kms:Decrypt: DisabledException: why");
    assert_int_equal(aws_kms(&client, kms, "Decrypt", body, &response, &e), ERR_MALFORMED);
    end();
    assert_has(stub.requests[0], "\r\nX-Amz-Target: TrentService.Decrypt\r\n");
    assert_has(stub.requests[0], "SignedHeaders=content-type;host;x-amz-date;x-amz-target");
    assert_has(stub.requests[0], "\r\n\r\n{\"KeyId\":\"k\"}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_setting_precedes_the_environment_and_that_the_default),
        cmocka_unit_test(a_query_is_a_form_that_is_signed_if_there_are_credentials),
        cmocka_unit_test(each_refusal_has_its_error_and_only_a_passing_one_is_repeated),
        cmocka_unit_test(a_throttled_call_is_repeated),
        cmocka_unit_test(a_request_that_may_be_incomplete_or_ambiguous_is_not_sent),
        cmocka_unit_test(kms_speaks_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
