#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "vault/auth/aws/iam_request.h"

static void only_users_and_roles_are_principals(void **state)
{
    static const char *const cases[][2] = {
        {"arn:aws:iam::1:user/a/b/Ann", "arn:aws:iam::1:user/Ann"},
        {"arn:aws-cn:iam::1:role/apps/web", "arn:aws-cn:iam::1:role/web"},
        {"arn:aws:sts::1:assumed-role/web/admin", "arn:aws:iam::1:role/web"},
        {"arn:aws:sts::1:assumed-role/web"},
        {"arn:aws:sts::1:assumed-role/a/b/c"},
        {"arn:aws:sts::1:federated-user/Ann"},
        {"arn:aws:iam::1:root"},
        {"arn:aws:iam::1:group/g"},
        {"arn:aws:iam::1:user/"},
        {""},
    };
    struct iam_principal p;
    struct arena a;

    arena_init(&a, 65536);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(iam_principal_read(&a, cases[i][0], &p) ? p.canonical : "none",
                            cases[i][1] ?: "none");
    arena_deinit(&a);
}

static void a_wildcard_stays_within_one_account(void **state)
{
    static const char *const others[] = {"*", "arn:aws:iam::*", "arn:aws:iam::1*",
                                         "arn:aws:iam::1:*/a*", "arn:aws:iam::1:role/a"};

    assert_true(iam_is_wildcard("arn:aws:iam::1:*") && iam_is_wildcard("arn:aws:iam::1:role/a*"));
    for (size_t i = 0; i < ARRAY_LEN(others); i++)
        assert_false(iam_is_wildcard(others[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_users_and_roles_are_principals),
        cmocka_unit_test(a_wildcard_stays_within_one_account),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
