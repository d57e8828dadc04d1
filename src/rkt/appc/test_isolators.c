#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena_testing.h"
#include "rkt/appc/isolators.h"

/* Isolators given as {"name": value}. */
static int decode(struct arena *a, const char *text, bool lenient, struct app_limits *ret,
                  struct err *e)
{
    struct ac_isolator v[4];
    struct json *obj;
    size_t n = 0;

    assert_int_equal(json_parse_object(a, slice_str(text), &obj, NULL), 0);
    json_each (it, obj)
        v[n++] = (struct ac_isolator){arena_dup(a, it->key.p, it->key.n), it};
    return isolators_decode(a, v, n, lenient, ret, e);
}

static void limits_become_numbers(void **state)
{
    struct app_limits l;

    assert_int_equal(decode(*state,
                            "{\"resource/cpu\":{\"request\":\"1\",\"limit\":\"250m\"},"
                            "\"resource/memory\":{\"limit\":\"16M\"},\"os/linux/cpu-shares\":512,"
                            "\"os/linux/oom-score-adj\":-7}",
                            false, &l, NULL),
                     0);
    assert_int_equal(l.cpu_milli, 250);
    assert_int_equal(l.memory_bytes, 16000000);
    assert_int_equal(l.cpu_shares, 512);
    assert_int_equal(l.oom_score_adj, -7);
    assert_true(l.oom_score_given);
    assert_true(l.caps == CAPS_DEFAULT);
}

static void capabilities_are_a_set(void **state)
{
    struct app_limits l;

    assert_int_equal(decode(*state,
                            "{\"os/linux/capabilities-retain-set\":{\"set\":[\"CAP_KILL\"]}}",
                            false, &l, NULL),
                     0);
    assert_true(l.caps == 1ULL << 5);
    assert_int_equal(decode(*state,
                            "{\"os/linux/capabilities-remove-set\":{\"set\":[\"CAP_KILL\"]}}",
                            false, &l, NULL),
                     0);
    assert_true(l.caps == (CAPS_DEFAULT & ~(1ULL << 5)));
    for (int i = 0; cap_name(i); i++)
        assert_int_equal(cap_number(slice_str(cap_name(i))), i);
    assert_int_equal(cap_number(SLICE_LIT("net_admin")), 12);
    assert_int_equal(cap_number(SLICE_LIT("CAP_")), -1);
}

static int decode_twice(struct arena *a, const char *name, const char *first, const char *second,
                        struct app_limits *ret)
{
    struct ac_isolator v[2] = {{.name = name}, {.name = name}};

    assert_int_equal(json_parse(a, slice_str(first), &v[0].value, NULL), 0);
    assert_int_equal(json_parse(a, slice_str(second), &v[1].value, NULL), 0);
    return isolators_decode(a, v, 2, false, ret, NULL);
}

static void an_isolator_may_be_repeated(void **state)
{
    const char *kill = "{\"set\":[\"CAP_KILL\"]}", *chown = "{\"set\":[\"CAP_CHOWN\"]}",
               *mount = "{\"set\":[\"mount\"]}";
    struct app_limits l;

    assert_int_equal(decode_twice(*state, "os/linux/no-new-privileges", "false", "true", &l), 0);
    assert_true(l.no_new_privs && !l.may_gain_privs);
    assert_int_equal(decode_twice(*state, "os/linux/cpu-shares", "2", "3", &l), 0);
    assert_int_equal(l.cpu_shares, 3);
    assert_int_equal(decode_twice(*state, "os/linux/capabilities-retain-set", kill, chown, &l), 0);
    assert_true(l.caps == 1);
    assert_int_equal(decode_twice(*state, "os/linux/capabilities-remove-set", kill, chown, &l), 0);
    assert_true(l.caps == (CAPS_DEFAULT & ~(1ULL << 5 | 1)));
    assert_int_equal(decode_twice(*state, "os/unix/sysctl", "{\"a\":\"1\",\"b\":\"1\"}",
                                  "{\"b\":\"2\",\"c\":\"2\"}", &l),
                     0);
    assert_string_equal(ac_pairs_get(&l.sysctls, "a"), "1");
    assert_string_equal(ac_pairs_get(&l.sysctls, "b"), "2");
    assert_string_equal(ac_pairs_get(&l.sysctls, "c"), "2");
    assert_true(decode_twice(*state, "os/linux/seccomp-remove-set", mount, mount, &l) < 0);
}

static void seccomp_has_names_and_an_errno(void **state)
{
    struct app_limits l;

    assert_int_equal(decode(*state,
                            "{\"os/linux/seccomp-remove-set\":{\"set\":[\"mount\",\"@rkt/x\"],"
                            "\"errno\":\"ENOTSUP\"}}",
                            false, &l, NULL),
                     0);
    assert_int_equal(l.seccomp, SECCOMP_REMOVE);
    assert_string_equal(l.syscalls[1], "@rkt/x");
    assert_string_equal(l.seccomp_errno, "ENOTSUP");
}

static void wrong_isolators_say_why(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"{\"resource/cpu\":{\"limit\":\"much\"}}",
         "resource/cpu.limit: expected a quantity like \"500m\" or \"1Gi\", found \"much\""},
        {"{\"resource/memory\":{\"limit\":\"-1\"}}", "resource/memory.limit: -1 is out of range"},
        {"{\"os/linux/cpu-shares\":1}",
         "os/linux/cpu-shares: expected a whole number from 2 to 262144"},
        {"{\"os/linux/capabilities-retain-set\":{\"set\":[\"CAP_X\"]}}",
         "os/linux/capabilities-retain-set: there is no capability \"CAP_X\""},
        {"{\"os/linux/seccomp-retain-set\":{\"set\":[]},\"os/linux/seccomp-remove-set\":{\"set\":[]"
         "}}",
         "os/linux/seccomp-remove-set: too many seccomp isolators specified"},
        {"{\"os/linux/seccomp-retain-set\":{\"set\":[],\"errno\":\"eperm\"}}",
         "os/linux/seccomp-retain-set.errno: expected a name like \"EPERM\", found \"eperm\""},
        {"{\"resource/block-iops\":{}}",
         "isolator resource/block-iops cannot be enforced here: Operation not supported"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct app_limits l;
        struct err e = {0};
        assert_true(decode(*state, cases[i].text, false, &l, &e) < 0);
        assert_string_equal(e.msg, cases[i].error);
    }
}

static void unknown_ones_pass_when_lenient(void **state)
{
    struct app_limits l;

    assert_int_equal(decode(*state, "{\"example.com/mine\":3}", true, &l, NULL), 0);
    assert_int_equal(decode(*state, "{\"example.com/mine\":3}", false, &l, NULL), -EOPNOTSUPP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(limits_become_numbers, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(capabilities_are_a_set, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(seccomp_has_names_and_an_errno, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(an_isolator_may_be_repeated, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(wrong_isolators_say_why, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(unknown_ones_pass_when_lenient, setup_arena,
                                        teardown_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
