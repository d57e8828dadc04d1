#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/arena_testing.h"
#include "rkt/prepare/volume.h"

static void volumes_are_host_folders_or_empty(void **state)
{
    struct ac_volume v;

    assert_int_equal(volume_parse(*state,
                                  "data,kind=host,source=/a%2Cb%,readOnly=true,recursive=false", &v,
                                  NULL),
                     0);
    assert_string_equal(v.name, "data");
    assert_string_equal(v.source, "/a,b%");
    assert_true(v.read_only && v.read_only_given && v.recursive_given && !v.recursive && !v.empty);
    assert_int_equal(volume_parse(*state, "tmp,kind=empty,mode=1777,uid=5,gid=6", &v, NULL), 0);
    assert_true(v.empty);
    assert_int_equal(v.mode, 01777);
    assert_int_equal(v.uid, 5);
    assert_int_equal(v.gid, 6);
}

static void ports_have_a_host_port_and_perhaps_an_address(void **state)
{
    struct ac_exposed_port p;

    assert_int_equal(port_parse(*state, "http:8080", &p, NULL), 0);
    assert_string_equal(p.name, "http");
    assert_int_equal(p.host_port, 8080);
    assert_null(p.host_ip);
    assert_int_equal(port_parse(*state, "http:127.0.0.1:80", &p, NULL), 0);
    assert_string_equal(p.host_ip, "127.0.0.1");
    assert_int_equal(port_parse(*state, "http:[::1]:80", &p, NULL), 0);
    assert_string_equal(p.host_ip, "::1");
}

static void a_port_of_five_parts_has_its_own_pod_port(void **state)
{
    struct ac_exposed_port p;

    assert_int_equal(port_parse(*state, "dns:UDP:53::5353", &p, NULL), 0);
    assert_string_equal(p.pod_port->protocol, "udp");
    assert_int_equal(p.pod_port->port, 53);
    assert_int_equal(p.host_port, 5353);
    assert_null(p.host_ip);
    assert_int_equal(port_parse(*state, "http:tcp:80:[::1]:8080", &p, NULL), 0);
    assert_string_equal(p.host_ip, "::1");
    assert_int_equal(port_parse(*state, "http:tcp:80:10.0.0.1:8080", &p, NULL), 0);
    assert_string_equal(p.host_ip, "10.0.0.1");
}

static void a_volume_and_its_mount_are_given_at_once(void **state)
{
    struct ac_volume v;
    struct ac_mount m;

    assert_int_equal(
        mnt_volume_parse(
            *state,
            "target=/t//u/,kind=host,source=/s,name=v,propagation=slave,recursiveReadOnly=false",
            &v, &m, NULL),
        0);
    assert_string_equal(m.volume, "v");
    assert_string_equal(m.path, "/t/u");
    assert_string_equal(v.propagation, "slave");
    assert_true(v.recursive_read_only_given && !v.recursive_read_only);
}

static int parse_mnt_volume(struct arena *a, const char *text, struct err *e)
{
    return mnt_volume_parse(a, text, &(struct ac_volume){0}, &(struct ac_mount){0}, e);
}

static int parse_volume(struct arena *a, const char *text, struct err *e)
{
    struct ac_volume v;
    return volume_parse(a, text, &v, e);
}

static int parse_mount(struct arena *a, const char *text, struct err *e)
{
    struct ac_mount v;
    return mount_parse(a, text, &v, e);
}

static int parse_port(struct arena *a, const char *text, struct err *e)
{
    struct ac_exposed_port v;
    return port_parse(a, text, &v, e);
}

static void mistakes_are_explained(void **state)
{
    static const struct {
        int (*parse)(struct arena *a, const char *text, struct err *e);
        const char *text, *error;
    } cases[] = {
        {parse_volume, "", "--volume=: expected NAME,kind=host,source=PATH or NAME,kind=empty"},
        {parse_volume, "a=b",
         "--volume=a=b: expected NAME,kind=host,source=PATH or NAME,kind=empty"},
        {parse_volume, "a", "--volume=a: kind=host or kind=empty is missing"},
        {parse_volume, "a,kind=host", "--volume=a,kind=host: source=PATH is missing"},
        {parse_volume, "a,kind=host,source=b",
         "--volume=a,kind=host,source=b: source is an absolute path"},
        {parse_volume, "a,kind=empty,source=/b",
         "--volume=a,kind=empty,source=/b: an empty volume has no source"},
        {parse_volume, "a,kind=x", "--volume=a,kind=x: kind is host or empty"},
        {parse_volume, "a,x=y", "--volume=a,x=y: unknown volume parameter \"x\""},
        {parse_volume, "a,mode=9", "--volume=a,mode=9: mode is an octal number like 0755"},
        {parse_volume, "a,readOnly=yes", "--volume=a,readOnly=yes: readOnly is true or false"},
        {parse_volume, "A_,kind=empty",
         "--volume=A_,kind=empty: expected lower-case letters and digits, with '-' between "
         "them as the name"},
        {parse_mount, "volume=a", "--mount=volume=a: expected volume=NAME,target=PATH"},
        {parse_mount, "volume=a,target=/b/../c",
         "--mount=volume=a,target=/b/../c: target is a path in the app's root, without \"..\""},
        {parse_mount, "volume=a,to=/b", "--mount=volume=a,to=/b: unknown mount parameter \"to\""},
        {parse_port, "http", "--port=http: expected NAME:[HOSTIP:]HOSTPORT"},
        {parse_mnt_volume, "kind=empty,target=/t",
         "--mnt-volume=kind=empty,target=/t: expected name=NAME,kind=KIND,target=PATH"},
        {parse_mnt_volume, "name=v,target=/t",
         "--mnt-volume=name=v,target=/t: kind=host or kind=empty is missing"},
        {parse_mnt_volume, "target=..",
         "--mnt-volume=target=..: target is a path in the app's root, without \"..\""},
        {parse_port, "a:tcp:80",
         "--port=a:tcp:80: expected NAME:PROTOCOL:PODPORT:[HOSTIP]:HOSTPORT"},
        {parse_port, "a:tcp:0::80", "--port=a:tcp:0::80: PODPORT is from 1 to 65535"},
        {parse_port, "a:tcp:x::80", "--port=a:tcp:x::80: PODPORT is a number"},
        {parse_port, "http:0", "--port=http:0: HOSTPORT is from 1 to 65535"},
        {parse_port, "http:65536", "--port=http:65536: HOSTPORT is a number"},
        {parse_port, "http:1.2.3:80", "--port=http:1.2.3:80: \"1.2.3\" is no address"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        assert_int_equal(cases[i].parse(*state, cases[i].text, &e), ERR_CONFIG);
        assert_string_equal(e.msg, cases[i].error);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(volumes_are_host_folders_or_empty, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(ports_have_a_host_port_and_perhaps_an_address, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(a_port_of_five_parts_has_its_own_pod_port, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(a_volume_and_its_mount_are_given_at_once, setup_arena,
                                        teardown_arena),
        cmocka_unit_test_setup_teardown(mistakes_are_explained, setup_arena, teardown_arena),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
