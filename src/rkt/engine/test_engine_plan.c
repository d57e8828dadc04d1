/* Pure parts: plans, limits, devices, users, settings of the kernel. */
#include "rkt/engine/cgroup_internal.h"
#include "rkt/engine/inside.h"
#include "rkt/engine/ready.h"
#include "rkt/engine/users.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define APP(members)                                                                               \
    "{\"name\":\"web\",\"image\":{\"id\":\"sha512-" HEX "\"},\"app\":{\"exec\":[\"/x\"],"          \
    "\"user\":\"0\",\"group\":\"0\"" members "}}"
#define HEX "0123456789012345678901234567890101234567890123456789012345678901"
#define POD(app, volumes)                                                                          \
    "{\"acVersion\":\"0.8.11\",\"acKind\":\"PodManifest\",\"apps\":[" app "],\"volumes\":" volumes \
    "}"

struct planned {
    struct arena a;
    struct plan plan;
    struct err e;
};

static int make(struct planned *p, const char *text)
{
    struct pod_manifest m;

    *p = (struct planned){0};
    arena_init(&p->a, 1 << 20);
    int r = pod_manifest_parse(&p->a, slice_str(text), &m, &p->e);
    return r < 0 ? r : plan_make(&p->a, &m, false, &p->plan, &p->e);
}

static void volumes_reach_their_mount_points(void **state)
{
    struct planned p;

    assert_int_equal(
        make(&p,
             POD(APP(",\"mountPoints\":[{\"name\":\"data\",\"path\":\"/data\",\"readOnly\":true}]"),
                 "[{\"name\":\"data\",\"kind\":\"empty\"}]")),
        0);
    assert_int_equal(p.plan.apps[0].nmounts, 1);
    assert_string_equal(p.plan.apps[0].mounts[0].target, "/data");
    assert_true(p.plan.apps[0].mounts[0].read_only);
    arena_deinit(&p.a);
}

static void what_does_not_fit_is_named(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {POD(APP(",\"mountPoints\":[{\"name\":\"data\",\"path\":\"/d\"}]"), "[]"),
         "dangling mount point \"/d\": volume \"data\" not found"},
        {POD(APP(",\"mountPoints\":[{\"name\":\"v\",\"path\":\"/proc/sys\"}]"),
             "[{\"name\":\"v\",\"kind\":\"empty\"}]"),
         "cannot be mounted on \"/proc/sys\""},
        {POD(APP(",\"mountPoints\":[{\"name\":\"v\",\"path\":\"/\"}]"),
             "[{\"name\":\"v\",\"kind\":\"empty\"}]"),
         "cannot be mounted on \"/\""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct planned p;
        assert_true(make(&p, cases[i].text) < 0);
        if (!strstr(p.e.msg, cases[i].error))
            fail_msg("expected \"%s\" in \"%s\"", cases[i].error, p.e.msg);
        arena_deinit(&p.a);
    }
}

static void shares_become_weights(void **state)
{
    static const struct {
        uint64_t shares, weight;
    } cases[] = {{2, 1}, {1024, 100}, {262144, 10000}, {0, 1}, {1 << 30, 10000}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(limit_weight(cases[i].shares), cases[i].weight);
}

static const char *value_of(const struct limit *l, size_t n, int version, const char *file)
{
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < LIMIT_FILES_MAX; k++)
            if (l[i].files[version - 1][k].file &&
                strcmp(l[i].files[version - 1][k].file, file) == 0)
                return l[i].files[version - 1][k].value;
    return "";
}

static void limits_speak_both_versions(void **state)
{
    const struct app_limits l = {.memory_bytes = 1 << 20, .cpu_milli = 1500, .cpu_shares = 1024};
    struct limit out[LIMITS_MAX];
    size_t n = limits_list(&l, 77, out);

    assert_string_equal(value_of(out, n, 1, "memory.limit_in_bytes"), "1048576");
    assert_string_equal(value_of(out, n, 2, "memory.max"), "1048576");
    assert_string_equal(value_of(out, n, 1, "cpu.cfs_quota_us"), "150000");
    assert_string_equal(value_of(out, n, 2, "cpu.max"), "150000 100000");
    assert_string_equal(value_of(out, n, 1, "cpu.shares"), "1024");
    assert_string_equal(value_of(out, n, 2, "cpu.weight"), "100");
    assert_int_equal(limits_list(&(struct app_limits){0}, 77, out), 1);
    assert_string_equal(value_of(out, 1, 2, "pids.max"), "77"); /* always limited */
}

static void only_the_pods_own_kernel_settings_may_be_set(void **state)
{
    static const struct {
        const char *name;
        unsigned own;
        bool allowed;
    } cases[] = {
        {"net.ipv4.ip_forward", OWN_NET, true},
        {"net.ipv4.ip_forward", OWN_IPC, false},
        {"kernel.shmmax", OWN_IPC, true},
        {"kernel.shmmax", OWN_NET, false},
        {"kernel.shmmaxx", OWN_IPC, false},
        {"kernel.core_pattern", OWN_NET | OWN_IPC, false},
        {"fs.mqueue.msg_max", OWN_NET | OWN_IPC, true},
        {"fs.mqueue.msg_max", OWN_NET, false},
        {"net.../kernel/modprobe", OWN_NET, false},
        {"net.ipv4.conf.eth0/7.rp_filter", OWN_NET, true},
        {"net/ipv4/conf/eth0.7/rp_filter", OWN_NET, true},
        {"kernel/shmmax", OWN_IPC, true},
        {"net/../kernel/modprobe", OWN_NET, false},
        {"net.//.kernel.modprobe", OWN_NET, false},
        {"net..", OWN_NET, false},
        {"net./../kernel.modprobe", OWN_NET, false},
        {"vm.overcommit_memory", OWN_NET | OWN_IPC, false},
        {"", OWN_NET | OWN_IPC, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(sysctl_allowed(cases[i].name, cases[i].own), cases[i].allowed);
}

static void users_are_a_range(void **state)
{
    struct users u;

    assert_int_equal(users_parse("131072:65536", &u, NULL), 0);
    assert_int_equal(u.first, 131072);
    assert_int_equal(u.count, 65536);
    assert_int_equal(users_parse("", &u, NULL), 0);
    assert_int_equal(u.count, 0);
    static const char *const wrong[] = {"0:65536",  "1:1",           "70000",
                                        "70000:",   "70000:0",       "-1:5",
                                        "70000:1x", "4294967290:10", "99999999999:1"};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(users_parse(wrong[i], &u, NULL), ERR_USAGE);
}

static void signals_have_names_and_numbers(void **state)
{
    const struct {
        const char *name;
        int number;
    } cases[] = {{NULL, SIGTERM},
                 {"SIGINT", SIGINT},
                 {"QUIT", SIGQUIT},
                 {"10", 10},
                 {"SIGRTMIN+3", SIGRTMIN + 3},
                 {"SIGRTMAX-1", SIGRTMAX - 1},
                 {"nonsense", SIGTERM},
                 {"", SIGTERM},
                 {"SIG", SIGTERM},
                 {"0", SIGTERM},
                 {"-9", SIGTERM},
                 {"999", SIGTERM},
                 {"SIGRTMIN+99", SIGTERM},
                 {"SIGRTMIN+9223372036854775807", SIGTERM},
                 {"SIGRTMIN-1", SIGTERM},
                 {"rtmax", SIGRTMAX},
                 {"9x", SIGTERM}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(plan_signal(cases[i].name), cases[i].number);
}

static void a_pod_is_up_when_nobody_holds_the_pipe(void **state)
{
    struct err e = {0};
    int in, out;

    unsetenv("NOTIFY_SOCKET");
    assert_int_equal(ready_open(&in, &out, &e), 0);
    assert_true(in == -1 && out == -1); /* nobody asked */
    for (int failed = 0; failed < 2; failed++) {
        setenv("NOTIFY_SOCKET", "/none", 1);
        bool all = true;
        assert_int_equal(ready_open(&in, &out, &e), 0);
        assert_null(getenv("NOTIFY_SOCKET"));
        assert_false(ready_read(in, &all));
        if (failed)
            assert_int_equal(write(out, "", 1), 1);
        close(out);
        assert_true(ready_read(in, &all));
        assert_int_equal(all, !failed);
        close(in);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(volumes_reach_their_mount_points),
        cmocka_unit_test(what_does_not_fit_is_named),
        cmocka_unit_test(shares_become_weights),
        cmocka_unit_test(limits_speak_both_versions),
        cmocka_unit_test(only_the_pods_own_kernel_settings_may_be_set),
        cmocka_unit_test(users_are_a_range),
        cmocka_unit_test(signals_have_names_and_numbers),
        cmocka_unit_test(a_pod_is_up_when_nobody_holds_the_pipe),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
