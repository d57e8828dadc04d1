#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/file.h"
#include "rkt/net/exec.h"

static struct arena arena;
static unsigned wait_ms;
static char dir_name[] = "/tmp/stead-test-cni-XXXXXX";

static int setup(void **state)
{
    arena_init(&arena, 4 << 20);
    return mkdtemp(dir_name) ? 0 : -1;
}

static int teardown(void **state)
{
    arena_deinit(&arena);
    return file_remove_all(AT_FDCWD, dir_name);
}

/* Runs a shell script as a plugin, with these CNI_ARGS. */
static int run_with(const char *args, const char *script, const char *conf, struct json **ret,
                    struct err *e)
{
    cleanup_free char *path = xasprintf("%s/plugin", dir_name);
    cleanup_free char *text = xasprintf("#!/bin/sh\n%s\n", script);
    const struct cni_call call = {.command = "ADD",
                                  .id = "pod",
                                  .netns = "/n",
                                  .ifname = "eth0",
                                  .args = args,
                                  .path = "/p",
                                  .wait_ms = wait_ms,
                                  .lock = -1};

    assert_int_equal(file_write(AT_FDCWD, path, slice_str(text), 0755), 0);
    return cni_exec(&arena, path, &call, slice_str(conf), ret, e);
}

static int run(const char *script, const char *conf, struct json **ret, struct err *e)
{
    return run_with("", script, conf, ret, e);
}

static void a_plugin_gets_its_call_and_answers(void **state)
{
    struct json *v;

    setenv("CNI_COMMAND", "of somebody else", 1);
    assert_int_equal(
        run("printf '{\"env\":\"%s %s %s %s\",\"in\":' $CNI_COMMAND $CNI_CONTAINERID $CNI_NETNS "
            "$CNI_IFNAME; cat; echo }",
            "{\"a\":1}", &v, NULL),
        0);
    assert_true(slice_eq_str(json_get_str(v, "env"), "ADD pod /n eth0"));
    assert_int_equal(json_get_i64(json_get(v, "in"), "a", 0), 1);
}

static void a_plugin_may_ignore_arguments_meant_for_another(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"IP=10.1.2.3", "IgnoreUnknown=1;IP=10.1.2.3"},
        {"IP=10.1.2.3;IgnoreUnknown=0", "IP=10.1.2.3;IgnoreUnknown=0"},
        {"IgnoreUnknown=true;A=b", "IgnoreUnknown=true;A=b"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *v;
        assert_int_equal(
            run_with(cases[i][0], "printf '{\"args\":\"%s\"}' \"$CNI_ARGS\"", "{}", &v, NULL), 0);
        assert_true(slice_eq_str(json_get_str(v, "args"), cases[i][1]));
    }
}

static void a_failure_is_told_in_the_plugins_words(void **state)
{
    static const char *const cases[][2] = {
        {"echo '{\"code\":7,\"msg\":\"no cable\",\"details\":\"buy one\"}'; exit 1",
         "no cable; buy one"},
        {"echo '{\"msg\":\"no cable\"}'; exit 1", "no cable"},
        {"echo x; exit 3", "failed with status 3 and did not say why"},
        {"kill -9 $$", "was killed by signal 9"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *v;
        struct err e = {0};
        assert_int_equal(run(cases[i][0], "{}", &v, &e), ERR_UNAVAILABLE);
        assert_non_null(strstr(e.msg, cases[i][1]));
    }
}

static void a_plugin_that_hangs_is_killed(void **state)
{
    struct json *v;
    struct err e = {0};

    wait_ms = 50;
    int r = run("exec sleep 1000", "{}", &v, &e);
    wait_ms = 0;
    assert_int_equal(r, ERR_UNAVAILABLE);
    assert_non_null(strstr(e.msg, "did not end within"));
}

static void an_answer_is_nothing_or_json_of_a_bounded_size(void **state)
{
    struct json *v;
    struct err e = {0};

    assert_int_equal(run("true", "{}", &v, NULL), 0);
    assert_null(v);
    assert_true(run("echo hello", "{}", &v, &e) < 0);
    assert_non_null(strstr(e.msg, "answer of plugin"));
    assert_int_equal(run("head -c 1000000 /dev/zero", "{}", &v, NULL), -ENOBUFS);
}

static void no_descriptor_of_ours_goes_along(void **state)
{
    struct json *v;
    int open_here = open("/dev/null", O_RDONLY);

    assert_int_equal(
        run("printf '{\"fds\":\"%s\"}' \"$(cd /proc/self/fd; echo 3* 4* 5* 6*)\"", "{}", &v, NULL),
        0);
    close(open_here);
    /* The shell may have opened one for the folder itself; nothing stays that was open here. */
    assert_true(slice_eq_str(json_get_str(v, "fds"), "3* 4* 5* 6*") ||
                slice_eq_str(json_get_str(v, "fds"), "3 4* 5* 6*"));
}

static void a_plugin_is_found_in_the_first_folder_that_has_it(void **state)
{
    cleanup_free char *path = xasprintf("/nonexistent::%s:/bin", dir_name);
    cleanup_free char *mine = xasprintf("%s/sh", dir_name);
    char found[PATH_MAX];
    struct err e = {0};

    assert_int_equal(cni_find(path, "sh", found, NULL), 0);
    assert_string_equal(found, "/bin/sh");
    assert_int_equal(file_write(AT_FDCWD, mine, SLICE_LIT("x"), 0755), 0);
    assert_int_equal(cni_find(path, "sh", found, NULL), 0);
    assert_string_equal(found, mine);
    assert_int_equal(cni_find("/bin", "no-such-plugin", found, &e), -ENOENT);
    assert_string_equal(e.msg, "could not find plugin \"no-such-plugin\" in /bin");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_plugin_gets_its_call_and_answers),
        cmocka_unit_test(a_plugin_may_ignore_arguments_meant_for_another),
        cmocka_unit_test(a_failure_is_told_in_the_plugins_words),
        cmocka_unit_test(a_plugin_that_hangs_is_killed),
        cmocka_unit_test(an_answer_is_nothing_or_json_of_a_bounded_size),
        cmocka_unit_test(no_descriptor_of_ours_goes_along),
        cmocka_unit_test(a_plugin_is_found_in_the_first_folder_that_has_it),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}
