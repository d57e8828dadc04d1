#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "etcd-client/status.h"

static void the_text_decides_before_the_status(void **state)
{
    assert_int_equal(status_to_err(GRPC_UNAVAILABLE, "etcdserver: no leader"), ERR_NO_LEADER);
    assert_int_equal(status_to_err(GRPC_UNAVAILABLE, "transport is closing"), ERR_UNAVAILABLE);
    assert_int_equal(status_to_err(GRPC_DEADLINE_EXCEEDED, ""), ERR_DEADLINE);
    assert_int_equal(status_to_err(GRPC_OK, ""), ERR_INTERNAL);
}

static void only_a_bad_token_needs_a_login(void **state)
{
    assert_true(status_needs_login("etcdserver: user name is empty"));
    assert_true(status_needs_login("etcdserver: revision of auth store is old"));
    assert_true(status_needs_login(
        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"));
    assert_false(status_needs_login("etcdserver: permission denied"));
    assert_false(status_needs_login(""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_decides_before_the_status),
        cmocka_unit_test(only_a_bad_token_needs_a_login),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
