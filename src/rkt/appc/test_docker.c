#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (4 << 20)
#include "base/arena_testing.h"
#include "rkt/appc/docker.h"

static const struct docker_source source = {.original = "x:1",
                                            .registry = "registry-1.docker.io",
                                            .repository = "library/x_y",
                                            .tag = "1.0_a"};

static const char whole[] =
    "{\"os\":\"linux\",\"architecture\":\"arm64\",\"variant\":\"v8\",\"created\":\"2026-01-01T00:"
    "00:"
    "00Z\",\"config\":{\"User\":\"u:g\",\"Env\":[\"A=b=c\",\"A "
    "B\",\"E=\",\"A=d\"],\"Entrypoint\":"
    "[\"/e\"],\"Cmd\":[\"c\",\"d\"],\"WorkingDir\":\"w\",\"Volumes\":{\"\":{},\"/a/b\":{},\"/"
    "a-b\":{}},"
    "\"ExposedPorts\":{\"80/tcp\":{},\"53\":{},\"80/x\":{},\"9-8\":{},\"53/tcp\":{},\"8000-8010/"
    "udp\":{}},\"Labels\":{\"k\":null,\"k\":\"v\"}}}";

static void a_configuration_becomes_a_manifest(void **state)
{
    struct image_manifest m;
    struct err e = {0};

    if (docker_to_manifest(*state, SLICE_LIT(whole), &source, &m, &e) < 0)
        fail_msg("%s", e.msg);
    assert_string_equal(
        (const char *)image_manifest_text(*state, &m, false).p,
        "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"registry-1.docker.io/"
        "library/x_y\",\"labels\":[{\"name\":\"version\",\"value\":\"1.0_a\"},{\"name\":\"os\","
        "\"value\":\"linux\"},{\"name\":\"arch\",\"value\":\"aarch64\"}],\"app\":{\"exec\":[\"/e\","
        "\"c\",\"d\"],\"user\":\"u\",\"group\":\"g\",\"workingDirectory\":\"/w\",\"environment\":[{"
        "\"name\":\"A\",\"value\":\"d\"},{\"name\":\"E\",\"value\":\"\"}],\"mountPoints\":[{"
        "\"name\":\"volume-a-b\",\"path\":\"/a/b\"},{\"name\":\"volume-a-b-2\",\"path\":\"/a-b\"}],"
        "\"ports\":[{\"name\":\"80-tcp\",\"protocol\":\"tcp\",\"port\":80,\"count\":1,"
        "\"socketActivated\":false},{\"name\":\"53-tcp\",\"protocol\":\"tcp\",\"port\":53,"
        "\"count\":"
        "1,\"socketActivated\":false},{\"name\":\"8000-8010-udp\",\"protocol\":\"udp\",\"port\":"
        "8000"
        ",\"count\":11,\"socketActivated\":false}],\"userLabels\":{\"k\":\"v\"}},\"annotations\":[{"
        "\"name\":\"created\",\"value\":\"2026-01-01T00:00:00Z\"},{\"name\":\"appc.io/docker/"
        "originalname\",\"value\":\"x:1\"},{\"name\":\"appc.io/docker/registryurl\",\"value\":"
        "\"registry-1.docker.io\"},{\"name\":\"appc.io/docker/repository\",\"value\":\"library/"
        "x_y\""
        "},{\"name\":\"appc.io/docker/tag\",\"value\":\"1.0_a\"},{\"name\":\"appc.io/docker/"
        "entrypoint\",\"value\":\"[\\\"/e\\\"]\"},{\"name\":\"appc.io/docker/cmd\",\"value\":\"["
        "\\\"c\\\",\\\"d\\\"]\"}]}");
}

static void an_empty_configuration_runs_as_root(void **state)
{
    struct image_manifest m;

    assert_int_equal(docker_to_manifest(*state, SLICE_LIT("{\"os\":\"linux\",\"config\":null}"),
                                        &source, &m, NULL),
                     0);
    assert_string_equal(m.app->user, "0");
    assert_string_equal(m.app->group, "0");
    assert_null(m.app->exec[0]);
}

static void the_users_arguments_take_the_place_of_cmd(void **state)
{
    static const struct {
        const char *config, *exec;
        const char *args[3];
    } cases[] = {
        {"\"Cmd\":[\"sh\"]", "sh", {NULL}},
        {"\"Cmd\":[\"sh\"]", "/bin/ls -l", {"/bin/ls", "-l"}},
        {"\"Entrypoint\":[\"/e\"],\"Cmd\":[\"c\"]", "/e c", {NULL}},
        {"\"Entrypoint\":[\"/e\"],\"Cmd\":[\"c\"]", "/e x", {"x"}},
        {"\"Entrypoint\":[\"/e\"]", "/e x", {"x"}},
        {"\"Env\":[]", "x y", {"x", "y"}},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct image_manifest m;
        struct json *config = json_fmt(*state, "{\"config\":{%s}}", cases[i].config);
        char words[64] = "";
        assert_int_equal(docker_to_manifest(*state, config->text, &source, &m, NULL), 0);
        for (const char **w = image_exec(*state, &m, cases[i].args); *w; w++)
            snprintf(words + strlen(words), sizeof words - strlen(words), "%s%s", *words ? " " : "",
                     *w);
        assert_string_equal(words, cases[i].exec);
    }
}

static void arguments_follow_the_command_of_an_aci(void **state)
{
    struct ac_app app = {.exec = (const char *[]){"/a", "b", NULL}};
    struct image_manifest m = {.app = &app};
    const char **exec = image_exec(*state, &m, (const char *[]){"c", NULL});

    assert_string_equal(exec[1], "b");
    assert_string_equal(exec[2], "c");
    assert_null(exec[3]);
}

static void what_is_wrong_is_said(void **state)
{
    static const struct {
        const char *config, *error;
    } cases[] = {
        {"{\"os\":\"windows\"}", "expected os to be linux, freebsd or darwin, found 'windows'"},
        {"{\"config\":{\"Cmd\":\"sh\"}}", "config.Cmd: expected a list, found a string"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct image_manifest m;
        struct err e = {0};
        assert_int_equal(docker_to_manifest(*state, slice_str(cases[i].config), &source, &m, &e),
                         ERR_MALFORMED);
        assert_string_equal(e.msg, cases[i].error);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_configuration_becomes_a_manifest, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(an_empty_configuration_runs_as_root, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(the_users_arguments_take_the_place_of_cmd, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(arguments_follow_the_command_of_an_aci, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(what_is_wrong_is_said, setup_arena, teardown_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
