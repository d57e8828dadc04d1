#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "etcd-client/keys.h"

#define N 1000

static void put(struct keys *k, const char *key, const char *value, int64_t revision)
{
    keys_put(k, slice_str(key), slice_str(value), 1, revision);
}

static void keys_stand_in_order_whatever_order_they_come_in(void **state)
{
    struct keys k = {0};
    char name[20];

    for (size_t i = 0; i < N; i++) {
        snprintf(name, sizeof name, "/%04zu", i * 7 % N);
        assert_true(keys_put(&k, slice_str(name), slice_str(name), 1, 1));
        assert_false(keys_put(&k, slice_str(name), slice_str(name), 1, 1));
    }
    assert_int_equal(k.n, N);
    for (size_t i = 0; i < N; i++) {
        snprintf(name, sizeof name, "/%04zu", i);
        assert_true(slice_eq_str(keys_key(k.items[i]), name));
        assert_int_equal(keys_seek(&k, slice_str(name)), i);
    }
    assert_int_equal(keys_seek(&k, SLICE_LIT("/0500x")), 501);
    assert_true(keys_remove(&k, SLICE_LIT("/0500")));
    assert_false(keys_remove(&k, SLICE_LIT("/0500")));
    assert_null(keys_get(&k, SLICE_LIT("/0500")));
    assert_true(slice_eq_str(keys_value(keys_get(&k, SLICE_LIT("/0501"))), "/0501"));
    keys_deinit(&k);
}

static void gather(void *ctx, struct slice key)
{
    char *told = ctx;

    snprintf(told + strlen(told), 100 - strlen(told), "%.*s ", (int)key.n, (const char *)key.p);
}

static void a_replacement_tells_only_what_differs(void **state)
{
    struct keys k = {0}, next = {0};
    char told[100] = "";

    put(&k, "a", "1", 1);
    put(&k, "b", "1", 1);
    put(&k, "c", "1", 1);
    put(&k, "e", "1", 1);
    put(&next, "a", "1", 1);
    put(&next, "c", "2", 2);
    put(&next, "d", "1", 2);
    put(&next, "e", "1", 1);
    keys_replace(&k, &next, gather, told);
    assert_string_equal(told, "b c d ");
    assert_int_equal(k.n, 4);
    assert_int_equal(next.n, 0);
    keys_deinit(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_stand_in_order_whatever_order_they_come_in),
        cmocka_unit_test(a_replacement_tells_only_what_differs),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
