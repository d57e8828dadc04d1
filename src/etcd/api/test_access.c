/* What each row allows is tried on a running server: tests/etcd/test_auth.py. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd/api/access.h"
#include "etcd/api/api.h"

static void every_method_has_a_row(void **state)
{
    size_t n = 0;

    for (const struct grpc_method *const *table = api_services; *table; table++)
        for (const struct grpc_method *m = *table; m->path; m++, n++)
            if (!access_has_row(m->path))
                fail_msg("%s has no row in access.c: with users, nobody can call it", m->path);
    assert_true(n > 0);
    assert_false(access_has_row("/etcdserverpb.KV/Rang"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_method_has_a_row)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
