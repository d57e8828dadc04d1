#include "rkt/fetch/challenge.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct arena a;

static void same(const char *got, const char *want)
{
    assert_string_equal(got ? got : "(none)", want ? want : "(none)");
}

static void challenges_are_read(void **state)
{
    static const struct {
        const char *header;
        enum challenge_kind kind;
        const char *realm, *service, *scope;
    } cases[] = {
        {"Bearer realm=\"https://a/t\",service=\"s\",scope=\"repository:a/b:pull\"",
         CHALLENGE_BEARER, "https://a/t", "s", "repository:a/b:pull"},
        {"bearer  Realm = \"https://a/t\"", CHALLENGE_BEARER, "https://a/t", NULL, NULL},
        {"Basic realm=\"a, \\\"b\\\"\", Bearer realm=x", CHALLENGE_BEARER, "x", NULL, NULL},
        {"Bearer realm=x, Basic realm=\"y\"", CHALLENGE_BEARER, "x", NULL, NULL},
        {"Basic", CHALLENGE_BASIC, NULL, NULL, NULL},
        {"Digest qop=\"auth\", Basic realm=y", CHALLENGE_BASIC, "y", NULL, NULL},
        {"Basic realm=y, Negotiate abc==", CHALLENGE_BASIC, "y", NULL, NULL},
        {"Bearer service=\"s\"", CHALLENGE_NONE, NULL, NULL, NULL}, /* nowhere to go */
        {"Bearer realm=\"\"", CHALLENGE_NONE, NULL, NULL, NULL},
        {"Bearer realm=\"https://a", CHALLENGE_NONE, NULL, NULL, NULL},
        {"", CHALLENGE_NONE, NULL, NULL, NULL},
        {"\"", CHALLENGE_NONE, NULL, NULL, NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct challenge c;
        assert_int_equal(challenge_parse(&a, slice_str(cases[i].header), &c), 0);
        if (c.kind != cases[i].kind)
            fail_msg("%s: kind %d", cases[i].header, c.kind);
        same(c.realm, cases[i].realm);
        same(c.service, cases[i].service);
        same(c.scope, cases[i].scope);
    }
}

static void address_of_the_token_is_escaped(void **state)
{
    struct challenge c = {CHALLENGE_BEARER, "https://a/t", "s p", NULL};

    same(challenge_url(&a, &c, "repository:a/b:pull"),
         "https://a/t?service=s%20p&scope=repository%3Aa%2Fb%3Apull");
    c = (struct challenge){CHALLENGE_BEARER, "https://a/t?x=1", NULL, "&y"};
    same(challenge_url(&a, &c, "z"), "https://a/t?x=1&scope=%26y");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(challenges_are_read),
        cmocka_unit_test(address_of_the_token_is_escaped),
    };
    arena_init(&a, 1 << 20);
    int r = cmocka_run_group_tests(tests, NULL, NULL);

    arena_deinit(&a);
    return r;
}
