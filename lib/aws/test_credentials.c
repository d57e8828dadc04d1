/* Where credentials are found, and the login that they sign. Only the stub is ever asked. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "aws/aws_testing.h"
#include "aws/login.h"
#include "base/base64.h"

#define KEYS(name)                                                                                 \
    "<AccessKeyId>" name "</AccessKeyId><SecretAccessKey>" name "-secret</SecretAccessKey>"        \
    "<SessionToken>" name "-token</SessionToken>"
#define RESPONSE(action, content) "<" action "Response>" content "</" action "Response>"
#define METADATA(name)                                                                             \
    "{\"AccessKeyId\":\"" name "\",\"SecretAccessKey\":\"" name "-secret\",\"Token\":\"" name      \
    "-token\"}"
#define PROFILE(name)                                                                              \
    "[" name "]\naws_access_key_id=" name "\naws_secret_access_key=" name "-secret\n"              \
    "aws_session_token=" name "-token\n"

/* Writes a file below the home directory, and returns its path. */
static const char *put(const char *name, const char *text)
{
    const char *path = aws_fmt(&arena, "%s/%s", home, name);

    assert_int_equal(file_make_dirs(AT_FDCWD, aws_fmt(&arena, "%s/.aws", home), 0700), 0);
    assert_int_equal(file_write(AT_FDCWD, path, slice_str(text), 0600), 0);
    return path;
}

static void set_keys_in_environment(void)
{
    setenv("AWS_ACCESS_KEY_ID", "variable", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "variable-secret", 1);
    setenv("AWS_SESSION_TOKEN", "variable-token", 1);
}

static void assert_finds(struct aws_source source, const char *name)
{
    if (aws_credentials_find(&client, &source, &e) != 0)
        fail_msg("%s: %s", name, e.msg);
    assert_string_equal(client.credentials.key_id, name);
    assert_string_equal(client.credentials.secret, aws_fmt(&arena, "%s-secret", name));
    assert_string_equal(client.credentials.token, aws_fmt(&arena, "%s-token", name));
}

static void assert_fails(struct aws_source source, int result, const char *message)
{
    assert_int_equal(aws_credentials_find(&client, &source, &e), result);
    assert_has(e.msg, message);
    assert_null(client.credentials.key_id);
}

/* Each step configures one more source, which precedes all earlier ones. */
static void the_first_source_that_is_configured_counts(void **state)
{
    begin();
    stub_add(&stub, 200, "", "imds-session\n");
    stub_add(&stub, 200, "", "my-role\n");
    stub_add(&stub, 200, "", METADATA("instance"));
    stub_add(&stub, 200, "", METADATA("container"));
    stub_add(&stub, 200, "", RESPONSE("AssumeRoleWithWebIdentity", KEYS("web")));
    stub_start(&stub);
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", aws_fmt(&arena, "%s/", stub.url), 1);
    assert_finds((struct aws_source){0}, "instance");
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", aws_fmt(&arena, "%s/agent", stub.url), 1);
    put(".aws/credentials", PROFILE("other"));
    assert_finds((struct aws_source){0}, "container");
    put(".aws/credentials", PROFILE("other") PROFILE("default"));
    assert_finds((struct aws_source){0}, "default");
    setenv("AWS_PROFILE", "other", 1);
    assert_finds((struct aws_source){0}, "other");
    assert_finds((struct aws_source){.file = put("file", PROFILE("named")), .profile = "named"},
                 "named");
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", put("identity", "jwt\n"), 1);
    assert_finds((struct aws_source){.role_arn = "role"}, "web");
    set_keys_in_environment();
    assert_finds((struct aws_source){{"", ""}}, "variable");
    assert_finds((struct aws_source){{"given", "given-secret", "given-token"}}, "given");
    end();

    assert_int_equal(stub.nrequests, 5);
    assert_has(stub.requests[0], "PUT /latest/api/token HTTP");
    assert_has(stub.requests[0], "\r\nX-aws-ec2-metadata-token-ttl-seconds: ");
    assert_has(stub.requests[1], "GET /latest/meta-data/iam/security-credentials/ HTTP");
    assert_has(stub.requests[2], "GET /latest/meta-data/iam/security-credentials/my-role HTTP");
    for (size_t i = 1; i <= 2; i++)
        assert_has(stub.requests[i], "\r\nX-aws-ec2-metadata-token: imds-session\r\n");
    assert_has(stub.requests[3], "GET /agent HTTP");
    assert_has(stub.requests[4], "Action=AssumeRoleWithWebIdentity&RoleArn=role&RoleSessionName="
                                 "vault&WebIdentityToken=jwt&Version=2011-06-15");
    for (size_t i = 0; i < stub.nrequests; i++)
        assert_null(strstr(stub.requests[i], "Authorization"));
}

/* Each step breaks one more source, which precedes all earlier ones. */
static void the_failure_of_a_source_is_not_passed_over(void **state)
{
    begin();
    stub_add(&stub, 403, "", "");
    stub_add(&stub, 200, "", "{\"AccessKeyId\":\"half\"}");
    stub_start(&stub);
    const char *missing = aws_fmt(&arena, "%s/missing", home);
    setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", stub.url, 1);
    setenv("AWS_EC2_METADATA_DISABLED", "True", 1);
    assert_fails((struct aws_source){0}, ERR_CONFIG, "found no credentials");
    unsetenv("AWS_EC2_METADATA_DISABLED");
    assert_fails((struct aws_source){0}, ERR_PERMISSION_DENIED, "ask the metadata service");
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", stub.url, 1);
    assert_fails((struct aws_source){0}, ERR_CONFIG, "in the response of the metadata service");
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", missing, 1);
    assert_fails((struct aws_source){0}, -ENOENT, missing);
    assert_fails((struct aws_source){.profile = "named"}, -ENOENT, ".aws/credentials");
    assert_fails((struct aws_source){.file = put("empty", "")}, ERR_CONFIG, "the profile default");
    assert_fails((struct aws_source){.web_identity_file = missing}, ERR_CONFIG, "needs role_arn");
    assert_fails((struct aws_source){.web_identity_file = missing, .role_arn = "role"}, -ENOENT,
                 missing);
    setenv("AWS_ACCESS_KEY_ID", "half", 1);
    assert_fails((struct aws_source){0}, ERR_CONFIG, "in the environment");
    assert_fails((struct aws_source){{.secret = "half"}}, ERR_CONFIG, "in the settings");
    end();
    assert_int_equal(stub.nrequests, 2);
}

static void a_container_shows_its_token_and_prefers_that_of_the_file(void **state)
{
    begin();
    stub_add(&stub, 200, "", METADATA("first"));
    stub_add(&stub, 200, "", METADATA("second"));
    stub_start(&stub);
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", stub.url, 1);
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "of-variable", 1);
    assert_finds((struct aws_source){0}, "first");
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", put("token", "of-file\n"), 1);
    assert_finds((struct aws_source){0}, "second");
    end();
    assert_has(stub.requests[0], "\r\nAuthorization: of-variable\r\n");
    assert_has(stub.requests[1], "\r\nAuthorization: of-file\r\n");
}

static void a_role_is_assumed_with_the_credentials_that_are_found(void **state)
{
    const struct aws_source source = {
        .role_arn = "role", .session_name = "mine", .sts_region = "eu-west-1"};

    begin();
    stub_add(&stub, 200, "", RESPONSE("AssumeRole", KEYS("assumed")));
    stub_add(&stub, 200, "", RESPONSE("AssumeRole", ""));
    stub_start(&stub);
    set_keys_in_environment();
    assert_finds(source, "assumed");
    assert_int_equal(aws_credentials_find(&client, &source, &e), ERR_MALFORMED);
    end();
    assert_has(stub.requests[0], "Action=AssumeRole&RoleArn=role&RoleSessionName=mine&Version=");
    assert_has(stub.requests[0], "/eu-west-1/sts/aws4_request");
    for (size_t i = 0; i < 2; i++)
        assert_has(stub.requests[i], "Credential=variable/");
}

/* The account of a service often has /dev/null as its home. */
static void a_home_that_is_no_directory_has_no_profiles(void **state)
{
    begin();
    stub_add(&stub, 200, "", METADATA("container"));
    stub_start(&stub);
    setenv("HOME", put("file", ""), 1);
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", stub.url, 1);
    assert_finds((struct aws_source){0}, "container");
    assert_fails((struct aws_source){.profile = "named"}, -ENOTDIR, ".aws/credentials");
    end();
}

static const char *decoded(const struct json *body, const char *name)
{
    const struct slice text = json_get_str(body, name);
    uint8_t *plain = arena_alloc(&arena, base64_decoded_max(text.n));
    size_t n = 0;

    assert_int_equal(base64_decode(text, plain, &n), 0);
    return aws_copy(&arena, slice_of(plain, n));
}

/* A login with given credentials is only signed, and sent to nobody. */
static void a_login_is_signed_for_the_sts_that_vault_expects(void **state)
{
    static const struct {
        const char *region, *server_id, *scope, *host;
    } cases[] = {
        {NULL, NULL, "/us-east-1/sts/", "sts.amazonaws.com"},
        {"us-east-1", "", "/us-east-1/sts/", "sts.amazonaws.com"},
        {"auto", NULL, "/eu-north-1/sts/", "sts.eu-north-1.amazonaws.com"},
        {"eu-west-1", "vault.test", "/eu-west-1/sts/", "sts.eu-west-1.amazonaws.com"},
    };

    begin();
    stub_start(&stub);
    unsetenv("AWS_ENDPOINT_URL");
    setenv("AWS_REGION", "eu-north-1", 1);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct aws_login login = {
            {"KEY", "secret", "session"}, cases[i].region, cases[i].server_id};
        const bool names_server = aws_setting(login.server_id, NULL);
        struct json *body = json_obj(&arena);
        assert_int_equal(aws_login_sign(&client, &login, body, &e), 0);
        assert_string_equal(aws_member(&arena, body, "iam_http_request_method"), "POST");
        assert_string_equal(decoded(body, "iam_request_url"),
                            aws_fmt(&arena, "https://%s/", cases[i].host));
        assert_string_equal(decoded(body, "iam_request_body"), AWS_LOGIN_BODY);
        const char *headers = decoded(body, "iam_request_headers");
        assert_has(headers, aws_fmt(&arena, "\"Host\":[\"%s\"]", cases[i].host));
        assert_has(headers, "\"X-Amz-Security-Token\":[\"session\"]");
        assert_has(headers, cases[i].scope);
        assert_int_equal(strstr(headers, ";x-vault-aws-iam-server-id") != NULL, names_server);
        assert_int_equal(strstr(headers, "ID\":[\"vault.test\"]") != NULL, names_server);
    }
    const struct aws_login wrong = {{"KEY", "secret"}, "s3"};
    assert_int_equal(aws_login_sign(&client, &wrong, json_obj(&arena), &e), ERR_CONFIG);
    end();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_source_that_is_configured_counts),
        cmocka_unit_test(the_failure_of_a_source_is_not_passed_over),
        cmocka_unit_test(a_container_shows_its_token_and_prefers_that_of_the_file),
        cmocka_unit_test(a_role_is_assumed_with_the_credentials_that_are_found),
        cmocka_unit_test(a_login_is_signed_for_the_sts_that_vault_expects),
        cmocka_unit_test(a_home_that_is_no_directory_has_no_profiles),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
