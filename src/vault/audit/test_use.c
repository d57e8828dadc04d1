#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/audit/use.h"

#define ENTRY(operation, rest)                                                                     \
    "{\"time\":\"2026-01-02T03:04:05+01:00\",\"type\":\"response\",\"request\":{\"operation\":"    \
    "\"" operation "\"}" rest "}"

static void a_line_gives_its_result(void **state)
{
    static const struct {
        const char *line;
        int returns;
        enum audit_result result;
    } cases[] = {
        {ENTRY("read", ",\"response\":{\"data\":{}}"), 0, AUDIT_OK},
        {"Jan 2 host vault[7]: " ENTRY("update", "") "\r\n", 0, AUDIT_OK},
        {ENTRY("read", ",\"response\":{}"), 0, AUDIT_EMPTY},
        {ENTRY("read", ",\"response\":{\"wrap_info\":{}}"), 0, AUDIT_WRAPPED},
        {ENTRY("read", ",\"error\":\"1 error occurred: permission denied\""), 0, AUDIT_DENIED},
        {ENTRY("update",
               ",\"response\":{\"data\":{\"http_content_type\":\"h\",\"http_status_code\":400}}"),
         0, AUDIT_FAILED},
        {ENTRY("list", ",\"error\":\"internal error\""), 0, AUDIT_FAILED},
        {"{\"type\":\"request\"}", AUDIT_USE_NONE},
        {" \r\n", AUDIT_USE_NONE},
        {"{\"type\":\"response\"}", ERR_MALFORMED},
        {"{\"type\":\"resp", ERR_MALFORMED},
        {"{\"level\":\"info\"}", ERR_MALFORMED},
        {"<json:object>", ERR_MALFORMED},
    };
    struct arena a;

    (void)state;
    arena_init(&a, (size_t)1024 * 1024);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct audit_use use = {0};
        assert_int_equal(audit_use_read(&a, slice_str(cases[i].line), &use), cases[i].returns);
        if (cases[i].returns == 0) {
            assert_int_equal(use.result, cases[i].result);
            assert_int_equal(use.time_ns, UINT64_C(1767319445000000000));
        }
    }
    arena_deinit(&a);
}

static void a_path_matches_as_people_type_it(void **state)
{
    static const struct {
        const char *used, *kv_mount, *typed;
        bool matches;
    } cases[] = {
        {"secret/data/a", "secret/", "secret/data/a", true},
        {"secret/data/a", "secret/", "secret/a", true},
        {"team/kv/subkeys/a/b", "team/kv/", "team/kv/a/", true},
        {"secret/metadata/a/", "secret/", "secret/a", true},
        {"secret/data/ab", "secret/", "secret/a*", true},
        {"secret/data/ab", "secret/", "secret/a", false},
        {"secret/data/ab", "secret/", "secret/a/", false},
        {"secret/data/a/b", "secret/", "secret/a", false},
        {"secret/other/a", "secret/", "secret/a", false},
        {"db/data/a", "", "db/a", false},
        {"db/creds/app", "", "*", true},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct audit_use use = {.path = slice_str(cases[i].used),
                                      .kv_mount = slice_str(cases[i].kv_mount)};
        assert_int_equal(audit_use_matches(&use, slice_str(cases[i].typed)), cases[i].matches);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_line_gives_its_result),
                                       cmocka_unit_test(a_path_matches_as_people_type_it)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
