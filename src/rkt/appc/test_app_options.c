#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena_testing.h"
#include "rkt/appc/app_options.h"

/* The list has names and values in turn, and NULL at its end. */
static int read_options(struct arena *a, const char *const *list, struct app_options *ret,
                        struct err *e)
{
    struct pod_app app = {0};

    for (; *list; list += 2)
        assert_int_equal(ac_pairs_set(a, &app.annotations, list[0], list[1]), 0);
    return app_options_read(a, &app, ret, e);
}

#define READ(...)                                                                                  \
    assert_int_equal(read_options(*state, (const char *const[]){__VA_ARGS__, NULL}, &o, NULL), 0)

static void an_app_has_no_options_by_default(void **state)
{
    struct app_options o;

    READ("other", "x");
    assert_int_equal(o.pid, APP_PID_POD);
    assert_false(o.privileged || o.tty || o.takes_input || o.stdin_once);
    assert_false(o.discards[0] || o.discards[1]);
    assert_false(o.log_path || o.masked || o.read_only || o.cgroup_conf.n);
}

static void streams_and_pid_namespaces_are_chosen(void **state)
{
    struct app_options o;

    READ(AC_STDIN, "stream", AC_STDERR, "null", AC_PID, "app:web");
    assert_true(o.takes_input && !o.tty && !o.discards[0] && o.discards[1]);
    assert_int_equal(o.pid, APP_PID_OF_APP);
    assert_string_equal(o.pid_app, "web");
    READ(AC_STDOUT, "tty", AC_PID1, "true");
    assert_true(o.tty && !o.takes_input);
    assert_int_equal(o.pid, APP_PID_OWN);
}

static void an_empty_list_differs_from_none(void **state)
{
    struct app_options o;

    READ(AC_MASKED_PATHS, "", AC_READ_ONLY_PATHS, "/\n\n/b\n", AC_CGROUP_CONF,
         "cpu.max=1 2\n-io.max=a=b\ncpu.max=3");
    assert_null(o.masked[0]);
    assert_string_equal(o.read_only[1], "/b");
    assert_null(o.read_only[2]);
    assert_int_equal(o.cgroup_conf.n, 2);
    assert_string_equal(ac_pairs_get(&o.cgroup_conf, "cpu.max"), "3");
    assert_string_equal(ac_pairs_get(&o.cgroup_conf, "-io.max"), "a=b");
}

static void mistakes_are_explained(void **state)
{
    static const struct {
        const char *list[5], *error;
    } cases[] = {
        {{AC_STDIN, "log"}, "--stdin: expected null, stream or tty"},
        {{AC_STDERR, ""}, "--stderr: expected log, null, stream or tty"},
        {{AC_STDOUT, "tty", AC_STDERR, "null"}, "a terminal has one output"},
        {{AC_PRIVILEGED, "yes"}, "--privileged: expected true or false"},
        {{AC_PID, "app:A_"}, "--pid: expected pod, host or app:NAME"},
        {{AC_PID, "pod", AC_PID1, "true"}, "exclude each other"},
        {{AC_LOG_PATH, ""}, "--log-path: expected an absolute path"},
        {{AC_MASKED_PATHS, "/a\nb"}, "--masked-paths: expected absolute paths"},
        {{AC_CGROUP_CONF, "tasks=1"}, "CONTROLLER.FILE=VALUE"},
        {{AC_CGROUP_CONF, "a.b/c=1"}, "CONTROLLER.FILE=VALUE"},
        {{AC_CGROUP_CONF, "-..=1"}, "CONTROLLER.FILE=VALUE"},
        {{AC_CGROUP_CONF, "cpu.max"}, "CONTROLLER.FILE=VALUE"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        assert_int_equal(read_options(*state, cases[i].list, &(struct app_options){0}, &e),
                         ERR_CONFIG);
        assert_non_null(strstr(e.msg, cases[i].error));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_arena, teardown_arena)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(an_app_has_no_options_by_default),
        TEST(streams_and_pid_namespaces_are_chosen),
        TEST(an_empty_list_differs_from_none),
        TEST(mistakes_are_explained),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
