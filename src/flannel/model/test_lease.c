#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "flannel/model/lease.h"

#define HOST "{\"PublicIP\":\"192.0.2.3\",\"PublicIPv6\":null"
#define VTEP "{\"VNI\":7,\"VtepMAC\":\"02:00:00:00:00:07\"}"
#define KEY  "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA="

static void a_name_has_one_spelling(void **state)
{
    static const char *const good[] = {"10.5.72.0-24", "10.5.72.0-24&fd00:5:0:7::-64",
                                       "0.0.0.0-0&fd00:5:0:7::-64"};
    static const char *const bad[] = {"",
                                      "junk",
                                      "10.5.72.0",
                                      "10.5.72.0/24",
                                      "10.5.72.1-24",
                                      "10.5.72.0-33",
                                      "10.5.72.0-24&",
                                      "fd00::-64",
                                      "10.5.72.0-24&FD00::-64"};
    struct cidr subnet[FAMILIES];
    char name[LEASE_NAME_MAX];

    for (size_t i = 0; i < ARRAY_LEN(good); i++) {
        assert_int_equal(lease_parse_name(slice_str(good[i]), subnet), 0);
        assert_string_equal(lease_name(subnet, name), good[i]);
    }
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(lease_parse_name(slice_str(bad[i]), subnet), -EINVAL);
}

static void a_value_is_written_as_it_was_read(void **state)
{
    static const char *const values[] = {
        HOST "}",
        HOST ",\"BackendType\":\"vxlan\",\"BackendData\":" VTEP "}",
        HOST ",\"BackendType\":\"extension\",\"BackendData\":\"a\\u003cb\"}",
        HOST ",\"BackendType\":\"wireguard\",\"BackendData\":{\"PublicKey\":\"" KEY
             "\",\"Port\":51820}}",
        "{\"PublicIP\":\"0.0.0.0\",\"PublicIPv6\":\"2001:db8::3\",\"BackendV6Data\":" VTEP "}",
    };
    struct arena a;

    arena_init(&a, LEASE_ARENA_MAX);
    for (size_t i = 0; i < ARRAY_LEN(values); i++) {
        cleanup_buf struct buf out = {.max = LEASE_VALUE_MAX};
        struct lease l = {0};
        assert_null(lease_parse_value(&a, slice_str(values[i]), &l));
        assert_int_equal(lease_format_value(&l, &out), 0);
        if (!slice_eq_str(buf_slice(&out), values[i]))
            fail_msg("%s was changed", values[i]);
    }
    arena_deinit(&a);
}

static void a_wrong_value_has_a_reason_and_changes_nothing(void **state)
{
    static const char *const cases[][2] = {
        {"[]", "not a JSON object"},
        {"{\"PublicIP\":\"0.0.0.0\"}", "no public address"},
        {"{\"PublicIP\":\"2001:db8::3\"}", "address is invalid"},
        {HOST ",\"BackendData\":{\"VtepMAC\":\"01:00:00:00:00:07\"}}", "VtepMAC"},
        {HOST ",\"BackendData\":{\"PublicKey\":\"AQID\"}}", "PublicKey"},
        {HOST ",\"BackendData\":{\"PublicKey\":\"" KEY "\",\"Port\":65536}}", "Port"},
    };
    struct arena a;

    arena_init(&a, LEASE_ARENA_MAX);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct lease l = {0};
        const char *problem = lease_parse_value(&a, slice_str(cases[i][0]), &l);
        if (!problem || !strstr(problem, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], problem ? problem : "accepted");
        assert_int_equal(l.public_ip[V4].family, 0);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_name_has_one_spelling),
        cmocka_unit_test(a_value_is_written_as_it_was_read),
        cmocka_unit_test(a_wrong_value_has_a_reason_and_changes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
