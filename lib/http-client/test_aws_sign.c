#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "base/util.h"
#include "http-client/aws_sign.h"

#define EMPTY   "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
#define WELCOME "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"
#define HASH    "x-amz-content-sha256: "

/* The keys, requests and signatures are the examples of AWS's documentation. */
static void it_signs_the_documented_request_to_iam(void **state)
{
    const char *const headers[] = {
        "Content-Type:  application/x-www-form-urlencoded;   charset=utf-8 ", NULL};
    const struct aws_signing s = {.key_id = "AKIDEXAMPLE",
                                  "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY",
                                  "us-east-1",
                                  "iam",
                                  "GET",
                                  slice_str("iam.amazonaws.com"),
                                  slice_str("/?Version=2010%2d05-08&Action=ListUsers"),
                                  headers,
                                  EMPTY,
                                  1440938160 * NS_PER_S};
    char date[AWS_DATE_CHARS];
    cleanup_free char *got = aws_sign(&s, date);

    assert_string_equal(date, "X-Amz-Date: 20150830T123600Z");
    assert_string_equal(got, "Authorization: AWS4-HMAC-SHA256 "
                             "Credential=AKIDEXAMPLE/20150830/us-east-1/iam/aws4_request, "
                             "SignedHeaders=content-type;host;x-amz-date, Signature="
                             "5d672d79c15b13162d9279b0855cfba6789a8edb4c82c400e06b5924a6f2b5d7");
}

static void it_signs_the_documented_requests_to_s3(void **state)
{
    static const struct {
        const char *method, *target, *hash, *signature, *headers[2];
    } cases[] = {
        {"GET",
         "/test.txt",
         EMPTY,
         "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
         {"Range: bytes=0-9"}},
        {"PUT",
         "/test$file.text",
         WELCOME,
         "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
         {"x-amz-storage-class: REDUCED_REDUNDANCY", "Date: Fri, 24 May 2013 00:00:00 GMT"}},
        {"GET", "/?lifecycle", EMPTY,
         "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543"},
        {"GET", "/?max-keys=2&prefix=J", EMPTY,
         "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *hash = xasprintf(HASH "%s", cases[i].hash);
        const char *const headers[] = {hash, cases[i].headers[0], cases[i].headers[1], NULL};
        const struct aws_signing s = {.key_id = "AKIDEXAMPLE",
                                      "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY",
                                      "us-east-1",
                                      "s3",
                                      cases[i].method,
                                      slice_str("examplebucket.s3.amazonaws.com"),
                                      slice_str(cases[i].target),
                                      headers,
                                      cases[i].hash,
                                      1369353600 * NS_PER_S};
        char date[AWS_DATE_CHARS];
        cleanup_free char *got = aws_sign(&s, date);
        assert_string_equal(strrchr(got, '=') + 1, cases[i].signature);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_signs_the_documented_request_to_iam),
        cmocka_unit_test(it_signs_the_documented_requests_to_s3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
