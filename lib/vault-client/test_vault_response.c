#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "vault-client/vault_response.h"

static int check(unsigned status, const char *text, bool redact, struct err *e)
{
    struct json *body = NULL;
    struct arena a;

    arena_init(&a, 1 << 20);
    if (json_parse(&a, slice_str(text), &body, NULL) < 0)
        body = NULL;
    int r = vault_response_check(status, body, "P", redact, e);
    arena_deinit(&a);
    return r;
}

static void only_vault_can_say_that_nothing_is_there(void **state)
{
    static const struct {
        unsigned status;
        const char *body;
        int code;
    } cases[] = {
        {200, "{\"data\":{}}", 0},
        {204, "", 0},
        {404, "{\"errors\":[]}", ERR_NOT_FOUND},
        {404, "{\"data\":{\"data\":null,\"metadata\":{}}}", ERR_NOT_FOUND},
        {404, "{\"data\":null,\"warnings\":[\"Invalid path\"]}", ERR_CONFIG},
        {404, "{\"data\":null}", ERR_CONFIG},
        {404, "{\"errors\":[\"no handler for route\"]}", ERR_UNAVAILABLE},
        {404, "{\"errors\":[\"1 error occurred: unsupported path\"]}", ERR_UNIMPLEMENTED},
        {404, "{\"message\":\"no route\"}", ERR_UNAVAILABLE},
        {404, "<html>", ERR_UNAVAILABLE},
        {404, "", ERR_UNAVAILABLE},
        {200, "", ERR_UNAVAILABLE},
        {200, "{}", ERR_UNAVAILABLE},
        {200, "{\"data\":{\"keys\":[", ERR_UNAVAILABLE},
        {307, "{\"data\":{}}", ERR_UNAVAILABLE},
        {400, "{\"errors\":[\"no\"]}", ERR_CONFIG},
        {403, "{\"errors\":[\"permission denied\"]}", ERR_NOT_TRUSTED},
        {403, "<html>", ERR_UNAVAILABLE},
        {405, "{\"errors\":[]}", ERR_UNIMPLEMENTED},
        {429, "{\"errors\":[]}", ERR_UNAVAILABLE},
        {503, "{\"errors\":[\"Vault is sealed\"]}", ERR_UNAVAILABLE},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(check(cases[i].status, cases[i].body, false, NULL), cases[i].code);
}

static void a_redacted_message_keeps_known_phrases_only(void **state)
{
    static const char known[] = "{\"errors\":[\"common name plum not allowed by this role\"]}";
    struct err e;

    check(400, known, false, &e);
    assert_string_equal(e.msg, "Vault answers 400 to P: common name plum not allowed by this role");
    check(400, known, true, &e);
    assert_string_equal(e.msg, "Vault answers 400 to P: not allowed by this role");
    check(400, "{\"errors\":[\"plum is wrong\"]}", true, &e);
    assert_string_equal(e.msg, "Vault answers 400 to P: [redacted]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_vault_can_say_that_nothing_is_there),
        cmocka_unit_test(a_redacted_message_keeps_known_phrases_only),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
