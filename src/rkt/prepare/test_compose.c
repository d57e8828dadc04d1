#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (32 << 20)
#include "base/arena_testing.h"
#include "rkt/appc/docker.h"
#include "rkt/appc/types.h"
#include "rkt/prepare/compose.h"
#include "rkt/prepare/env.h"

#define LIST(...) ((const char *[]){__VA_ARGS__, NULL})

/* An ACI for this machine; app: the members behind exec, user and group, each with a comma before.
 */
static struct image image(struct arena *a, const char *name, const char *app)
{
    struct image img = {.key = "sha512-3a65", .is_aci = true};
    struct err e = {0};
    struct json *text = json_fmt(
        a,
        "{\"acKind\":\"ImageManifest\",\"acVersion\":\"0.8.11\",\"name\":\"%s\",\"labels\":[{"
        "\"name\":\"os\",\"value\":\"linux\"},{\"name\":\"arch\",\"value\":\"%s\"}],\"app\":{"
        "\"exec\":[\"/a\"],\"user\":\"0\",\"group\":\"0\"%s}}",
        name, ac_arch(), app);

    if (image_manifest_parse(a, text->text, &img.manifest, &e) < 0)
        fail_msg("%s", e.msg);
    return img;
}

/* One app "a" of an image with these members, wishes and pod flags. */
static int compose_one(struct arena *a, const char *app, const struct app_wish *wish,
                       const struct pod_flags *flags, struct composed *ret, struct err *e)
{
    const struct image images[] = {image(a, "example.com/a", app)};
    const struct compose c = {.a = a, .flags = flags, .e = e};

    return compose_wishes(&c, wish, images, 1, ret);
}

static void flags_replace_what_the_image_says(void **state)
{
    const struct app_wish wish = {.args = LIST("x"),
                                  .flags = {.name = "b",
                                            .user = "5",
                                            .working_dir = "/w",
                                            .gids = LIST("7", "8"),
                                            .memory = "16M",
                                            .caps_retain = LIST("CAP_KILL"),
                                            .annotations = LIST("k=v=w"),
                                            .read_only_rootfs = true}};
    const struct pod_flags flags = {0};
    struct composed c;
    struct err e = {0};

    if (compose_one(
            *state,
            ",\"isolators\":[{\"name\":\"resource/memory\",\"value\":{\"limit\":\"1G\"}},{"
            "\"name\":\"os/linux/capabilities-remove-set\",\"value\":{\"set\":[\"CAP_CHOWN\""
            "]}}]",
            &wish, &flags, &c, &e) < 0)
        fail_msg("%s", e.msg);
    const struct pod_app *pa = &c.manifest.apps[0];
    assert_string_equal(pa->name, "b");
    assert_string_equal(pa->app->exec[1], "x");
    assert_string_equal(pa->app->user, "5");
    assert_string_equal(pa->app->group, "0");
    assert_string_equal(pa->app->working_dir, "/w");
    assert_int_equal(pa->app->gids[1], 8);
    assert_true(pa->read_only_rootfs);
    assert_string_equal(ac_pairs_get(&pa->annotations, "k"), "v=w");
    assert_int_equal(pa->app->nisolators, 2);
    assert_string_equal(pa->app->isolators[0].name, "resource/memory");
    assert_string_equal((const char *)json_text(*state, pa->app->isolators[0].value).p,
                        "{\"request\":\"16M\",\"limit\":\"16M\"}");
    assert_string_equal(pa->app->isolators[1].name, "os/linux/capabilities-retain-set");
}

static void exec_is_one_word_and_arguments_follow(void **state)
{
    const struct app_wish wish = {.args = LIST("x", "y"), .flags.exec = "/bin/a b"};
    const struct pod_flags flags = {0};
    struct composed c;

    assert_int_equal(compose_one(*state, "", &wish, &flags, &c, NULL), 0);
    const char *const *exec = c.manifest.apps[0].app->exec;
    assert_string_equal(exec[0], "/bin/a b");
    assert_string_equal(exec[2], "y");
    assert_null(exec[3]);
}

/* Each variable is set by one source and all that are weaker. */
static void the_environment_has_an_order(void **state)
{
    const struct app_wish wish = {.flags.env = LIST("B=flag", "C=flag", "D=flag")};
    const struct pod_flags flags = {0};
    const struct image images[] = {
        image(*state, "a",
              ",\"environment\":[{\"name\":\"A\",\"value\":\"image\"},{\"name\":\"B\",\"value\":"
              "\"image\"},{\"name\":\"HOME\",\"value\":\"/h\"}]")};
    struct ac_pair set[] = {{"C", "set"}};
    struct compose c = {.a = *state,
                        .flags = &flags,
                        .env = {set, 1},
                        .inherit =
                            LIST("D=parent", "E=parent", "F-(x)=parent", "NOTIFY_SOCKET=/run/x")};
    struct composed ret;

    assert_int_equal(compose_wishes(&c, &wish, images, 1, &ret), 0);
    const struct ac_pairs *env = &ret.manifest.apps[0].app->env;
    static const struct ac_pair expected[] = {
        {"A", "image"},  {"B", "flag"},  {"C", "set"},         {"D", "flag"},
        {"E", "parent"}, {"HOME", "/h"}, {"SHELL", "/bin/sh"}, {"AC_APP_NAME", "a"},
    };
    for (size_t i = 0; i < ARRAY_LEN(expected); i++)
        assert_string_equal(ac_pairs_get(env, expected[i].name), expected[i].value);
    assert_null(ac_pairs_get(env, "F-(x)"));
    assert_null(ac_pairs_get(env, "NOTIFY_SOCKET")); /* speaks to rkt */
}

#define POINTS                                                                                     \
    ",\"mountPoints\":[{\"name\":\"data\",\"path\":\"/"                                            \
    "data\",\"readOnly\":true},{\"name\":\"log\","                                                 \
    "\"path\":\"/var//log/\"}]"

static void mount_points_get_their_volumes(void **state)
{
    const struct app_wish wish = {.flags.mounts = LIST("volume=other,target=x/./y")};
    const struct pod_flags flags = {
        .volumes = LIST("data,kind=host,source=/d,readOnly=false", "other,kind=empty"),
        .mounts = LIST("volume=data,target=/x/y", "volume=data,target=/z")};
    struct composed c;
    struct err e = {0};

    if (compose_one(*state, POINTS, &wish, &flags, &c, &e) < 0)
        fail_msg("%s", e.msg);
    static const struct ac_mount expected[] = {
        {"other", "/x/y"}, {"data", "/z"}, {"data", "/data"}, {"a-log", "/var/log"}};
    const struct pod_app *pa = &c.manifest.apps[0];
    assert_int_equal(pa->nmounts, ARRAY_LEN(expected));
    for (size_t i = 0; i < pa->nmounts; i++) {
        assert_string_equal(pa->mounts[i].volume, expected[i].volume);
        assert_string_equal(pa->mounts[i].path, expected[i].path);
    }
    assert_false(pa->app->mount_points[0].read_only);
    assert_int_equal(c.manifest.nvolumes, 3);
    assert_true(c.manifest.volumes[2].empty);
    assert_int_equal(c.implicit.n, 1);
}

#define POINT(name) ",\"mountPoints\":[{\"name\":\"" name "\",\"path\":\"/p\"}]"

/* "web" with "data", and a volume "web-data"; "a" with "b-c", and "a-b" with "c"; an app whose
 * point is called as another's new volume. */
static void new_volumes_are_nobody_elses(void **state)
{
    const struct image images[] = {
        image(*state, "web", POINT("data")), image(*state, "a", POINT("b-c")),
        image(*state, "a-b", POINT("c")), image(*state, "last", POINT("a-b-c")),
        image(*state, "own", POINT("web-data"))};
    static const char *const expected[] = {"web-data-2", "a-b-c", "a-b-c-2", "last-a-b-c",
                                           "web-data"};
    const struct pod_flags flags = {.volumes = LIST("web-data,kind=host,source=/srv")};
    const struct app_wish wishes[ARRAY_LEN(images)] = {0};
    struct err e = {0};
    const struct compose c = {.a = *state, .flags = &flags, .e = &e};
    struct composed ret;

    if (compose_wishes(&c, wishes, images, ARRAY_LEN(images), &ret) < 0)
        fail_msg("%s", e.msg);
    for (size_t i = 0; i < ARRAY_LEN(images); i++)
        assert_string_equal(ret.manifest.apps[i].mounts[0].volume, expected[i]);
    assert_int_equal(ret.implicit.n, 4);
}

static void volumes_of_docker_images_begin_with_their_content(void **state)
{
    const struct app_wish wish = {0};
    const struct pod_flags flags = {0};
    struct image img = image(*state, "a", POINTS);
    const struct compose c = {.a = *state, .flags = &flags};
    struct composed ret;

    for (int kind = 0; kind < 3; kind++) { /* an ACI, layers, an ACI that was made of them */
        img.is_aci = kind != 1;
        if (kind == 2)
            ac_pairs_set(*state, &img.manifest.annotations, DOCKER_REPOSITORY, "library/x");
        assert_int_equal(compose_wishes(&c, &wish, &img, 1, &ret), 0);
        assert_int_equal(ret.implicit.n, 2);
        assert_string_equal(ret.implicit.v[0].volume, "a-data");
        assert_string_equal(ret.implicit.v[0].path, "/data");
        assert_int_equal(ret.implicit.v[0].fill, kind != 0);
    }
}

static void what_does_not_go_together_is_said(void **state)
{
    const struct {
        struct app_wish wish;
        struct pod_flags flags;
        const char *error;
    } cases[] = {
        {{.flags.mounts = LIST("volume=zz,target=/x")},
         {0},
         "dangling mount point \"/x\": volume \"zz\" not found"},
        {{.flags.mounts = LIST("volume=v,target=/proc/sys")},
         {.volumes = LIST("v,kind=empty")},
         "volume \"v\" of app \"a\" cannot be mounted on \"/proc/sys\": not over / or /proc, "
         "and without \"..\""},
        {{.flags.mounts = LIST("volume=v,target=//./")},
         {.volumes = LIST("v,kind=empty")},
         "volume \"v\" of app \"a\" cannot be mounted on \"/\": not over / or /proc, and "
         "without \"..\""},
        {{.flags.mounts = LIST("volume=v,target=/a", "volume=v,target=/a/")},
         {.volumes = LIST("v,kind=empty")},
         "app \"a\" has two volumes on \"/a\""},
        {{.flags = {.caps_retain = LIST("x"), .caps_remove = LIST("y")}},
         {0},
         "error: cannot use both --caps-retain and --caps-remove on the same image"},
        {{.flags.memory = "100"},
         {0},
         "memory limit of 100 bytes too low. Try a reasonable value, such as --memory=16M"},
        {{.flags.cpu = "x"},
         {0},
         "--cpu: expected a quantity like \"500m\", \"2\" or \"64Mi\", found \"x\""},
        {{.flags.cpu_shares = "1"},
         {0},
         "os/linux/cpu-shares: expected a whole number from 2 to 262144"},
        {{.flags.seccomp = "read"},
         {0},
         "--seccomp: expected mode=retain or mode=remove, then system calls; errno=EXXX is "
         "optional"},
        {{.flags.working_dir = "w"},
         {0},
         "apps[0].app.workingDirectory: expected an absolute path, found \"w\""},
        {{.flags.env = LIST("A=1", "A=2")}, {0}, "environment variable \"A\" already set"},
        {{.flags.env = LIST("A")}, {0}, "environment variable must be specified as name=value"},
        {{0},
         {.ports = LIST("http:80")},
         "no app of the pod has a port called \"http\"; --port=80-tcp:8080 forwards the host's "
         "port 8080 to the pod's port 80"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct composed c;
        struct err e = {0};
        assert_true(compose_one(*state, "", &cases[i].wish, &cases[i].flags, &c, &e) < 0);
        assert_string_equal(e.msg, cases[i].error);
    }
}

static void names_and_host_ports_are_unique(void **state)
{
    const char *port =
        ",\"ports\":[{\"name\":\"http\",\"protocol\":\"tcp\",\"port\":80},{\"name\":\"https\","
        "\"protocol\":\"tcp\",\"port\":443}]";
    const struct image images[] = {image(*state, "x/a", port), image(*state, "y/a", "")};
    const struct pod_flags flags = {.ports = LIST("http:80", "https:127.0.0.1:80")};
    const struct app_wish same[2] = {0};
    struct err e = {0};
    const struct compose c = {.a = *state, .flags = &flags, .e = &e};
    struct composed ret;

    assert_int_equal(compose_wishes(&c, same, images, 2, &ret), ERR_CONFIG);
    assert_string_equal(e.msg, "error: multiple apps with name a; give one another with --name");
    const struct app_wish started[2] = {{0}, {.flags.name = "a-started"}};
    assert_int_equal(compose_wishes(&c, started, images, 2, &ret), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "a-started and a cannot be told apart"));
    assert_int_equal(compose_wishes(&c, same, images, 1, &ret), ERR_CONFIG);
    assert_string_equal(e.msg, "ports \"http\" and \"https\" both want port 80 of the host");
}

static void images_for_other_machines_are_refused(void **state)
{
    struct image img = image(*state, "a", "");
    const struct app_wish wish = {0};
    const struct pod_flags flags = {0};
    struct err e = {0};
    const struct compose c = {.a = *state, .flags = &flags, .e = &e};
    struct composed ret;

    img.manifest.labels.v[1].value = "s390x";
    assert_int_equal(compose_wishes(&c, &wish, &img, 1, &ret), ERR_CONFIG);
    assert_non_null(strstr(e.msg, "image \"a\" is for linux on s390x; this machine is linux on "));
    img.manifest.labels.n = 1;
    assert_int_equal(compose_wishes(&c, &wish, &img, 1, &ret), ERR_CONFIG);
    assert_string_equal(e.msg, "missing arch label in the image manifest");
}

static void a_file_has_a_variable_a_line(void **state)
{
    static const struct {
        const char *text;
        size_t n;
        const char *error;
    } cases[] = {
        {"# a\n; b\n\nA=1\r\nB=a=b\nC=", 3, NULL},
        {"A=1\nA=2", 0, "environment variable \"A\" already set (file \"f\")"},
        {" ", 0, "environment variable must be specified as name=value (file \"f\")"},
        {"=x", 0, "environment variable must be specified as name=value (file \"f\")"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct ac_pairs vars;
        struct err e = {0};
        int r = env_parse_file(*state, slice_str(cases[i].text), "f", &vars, &e);
        assert_int_equal(r, cases[i].error ? ERR_CONFIG : 0);
        assert_string_equal(e.msg, cases[i].error ? cases[i].error : "");
        if (r == 0)
            assert_int_equal(vars.n, cases[i].n);
    }
}

static void a_pod_has_a_most_of_apps(void **state)
{
    const struct pod_flags flags = {0};
    struct err e = {0};
    const struct compose c = {.a = *state, .flags = &flags, .e = &e};
    struct composed ret;

    assert_int_equal(compose_wishes(&c, NULL, NULL, 10000, &ret), ERR_LIMIT);
    assert_string_equal(e.msg, "a pod of 10000 apps; at most 256 are possible");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(flags_replace_what_the_image_says, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(exec_is_one_word_and_arguments_follow, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(the_environment_has_an_order, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(mount_points_get_their_volumes, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(new_volumes_are_nobody_elses, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(volumes_of_docker_images_begin_with_their_content,
                                        setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(what_does_not_go_together_is_said, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(names_and_host_ports_are_unique, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(images_for_other_machines_are_refused, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(a_file_has_a_variable_a_line, setup_arena, teardown_arena),
        cmocka_unit_test_setup_teardown(a_pod_has_a_most_of_apps, setup_arena, teardown_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
