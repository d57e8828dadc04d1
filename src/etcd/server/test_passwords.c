#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/err.h"
#include "base/util.h"
#include "etcd/server/passwords.h"

struct outcome {
    struct password_job *job;
    bool done;
    int code;
    char hash[64];
};

static uv_loop_t loop;

static void on_done(void *ctx, int code, struct slice hash)
{
    struct outcome *o = ctx;

    o->done = true;
    o->code = code;
    memcpy(o->hash, hash.p, hash.n);
}

static int wait_for(struct outcome *o)
{
    while (!o->done)
        uv_run(&loop, UV_RUN_ONCE);
    return o->code;
}

static int check(struct passwords *p, const char *password, const char *hash)
{
    struct outcome o = {0};

    assert_int_equal(passwords_check(p, slice_str(password), slice_str(hash), on_done, &o, &o.job),
                     0);
    return wait_for(&o);
}

static int setup(void **state)
{
    uv_loop_init(&loop);
    *state = passwords_new(&loop, 4);
    return 0;
}

static int teardown(void **state)
{
    passwords_close(*state);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}

static void only_the_password_fits_its_hash(void **state)
{
    struct outcome o = {0};

    assert_int_equal(passwords_hash(*state, SLICE_LIT("a\0b"), on_done, &o, &o.job),
                     ERR_PASSWORD_UNUSABLE);
    assert_int_equal(passwords_hash(*state, SLICE_LIT("pw"), on_done, &o, &o.job), 0);
    assert_int_equal(wait_for(&o), 0);
    assert_memory_equal(o.hash, "$2b$04$", 7);
    assert_int_equal(check(*state, "pw", o.hash), 0);
    assert_int_equal(check(*state, "pW", o.hash), ERR_AUTH_FAILED);
    assert_int_equal(check(*state, "", ""), ERR_AUTH_FAILED);
    assert_int_equal(check(*state, "pw", "pw"), ERR_AUTH_FAILED);
}

/* Asking is a thousand times quicker than answering, so the queue fills. */
static void a_storm_of_logins_is_bounded_and_leaves_room_for_new_passwords(void **state)
{
    const size_t max = 100 * PASSWORDS_WAITING_MAX;
    cleanup_free struct outcome *logins = xcalloc(max, sizeof *logins);
    struct outcome made = {0};
    size_t n = 0;

    while (n < max && passwords_check(*state, SLICE_LIT("pw"), SLICE_EMPTY, on_done, &logins[n],
                                      &logins[n].job) == 0)
        n++;
    assert_true(n >= PASSWORDS_WAITING_MAX && n < max);
    assert_int_equal(passwords_hash(*state, SLICE_LIT("pw"), on_done, &made, &made.job), 0);
    for (size_t i = 0; i < n; i++)
        passwords_cancel(*state, logins[i].job);
    assert_int_equal(wait_for(&made), 0);
    for (size_t i = 0; i < n; i++)
        assert_false(logins[i].done);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(only_the_password_fits_its_hash),
        TEST(a_storm_of_logins_is_bounded_and_leaves_room_for_new_passwords),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
