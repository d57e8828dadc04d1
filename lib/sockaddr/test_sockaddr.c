#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sockaddr/sockaddr.h"

#define ETHERNET (IFF_UP | IFF_BROADCAST | IFF_MULTICAST)

static const struct if_address machine[] = {
    {{{AF_INET, {127, 0, 0, 1}}, 8}, "lo", IFF_UP | IFF_LOOPBACK},
    {{{AF_INET, {172, 17, 0, 1}}, 16}, "bridge", ETHERNET},
    {{{AF_INET, {192, 168, 1, 5}}, 24}, "eth0", ETHERNET, true},
    {{{AF_INET6, {0xfd, [15] = 5}}, 64}, "eth0", ETHERNET, true},
    {{{AF_INET6, {0xfe, 0x80, [15] = 5}}, 64}, "eth0", ETHERNET, true},
    {{{AF_INET, {11, 0, 0, 9}}, 32}, "eth1", ETHERNET},
    {{{AF_INET, {10, 0, 0, 1}}, 8}, "off", 0},
};

#define NAMES(pipeline) "{{ . | " pipeline " | join `name` `,` }}"
#define ETH0(pipeline)  "{{ GetDefaultInterfaces | " pipeline " }}"

static void templates_select_addresses(void **state)
{
    static const char *const cases[][2] = {
        {"https://{{ GetPrivateIP }}:8200", "https://192.168.1.5:8200"},
        {"{{ GetPrivateIPs }}", "10.0.0.1 172.17.0.1 192.168.1.5 fd00::5"},
        {"{{ GetPrivateInterfaces | join `address` ` ` }}", "192.168.1.5 fd00::5 172.17.0.1"},
        {"{{ GetPublicIP }} {{ GetPublicIPs }}", "11.0.0.9 11.0.0.9"},
        {"{{ GetInterfaceIP `eth` }}", "192.168.1.5"},
        {"{{ GetInterfaceIP `lo` }}{{ GetInterfaceIP `none` }}", ""},
        {"{{ GetInterfaceIPs `^eth0$` }}", "192.168.1.5 fd00::5 fe80::5"},
        {"{{ range . | limit 2 }}{{ .Name }}={{ attr `string` . }} {{ end }}",
         "lo=127.0.0.1/8 bridge=172.17.0.1/16 "},
        {NAMES("include `network` `10.0.0.0/8|172.16.0.0/12|10.0.0.0/7`"), "off,bridge,eth1"},
        {NAMES("include `network` `172.17.0.0/24`"), ""},
        {NAMES("exclude `RFC` `1918|4193` | exclude `type` `IPv6`"), "lo,eth1"},
        {NAMES("include `flags` `up|broadcast` | unique `name`"), "bridge,eth0,eth1"},
        {NAMES("include `flag` `down`"), "off"},
        {NAMES("include `flag` `loopback|link-local unicast`"), "lo,eth0"},
        {NAMES("include `size` `8` | sort `-name`"), "off,lo"},
        {NAMES("include `address` `^1[01]` | sort `address`"), "off,eth1"},
        {NAMES("offset -2"), "eth1,off"},
        {NAMES("offset 7 | limit 9"), ""},
        {ETH0("join `last_usable` ` `"),
         "192.168.1.254 fd00::ffff:ffff:ffff:ffff fe80::ffff:ffff:ffff:ffff"},
        {ETH0("limit 2 | join `size` ` `"), "256 18446744073709551616"},
        {ETH0("attr `flags`"), "up|broadcast|multicast"},
        {ETH0("attr `netmask`") ETH0("attr `hex`"), "255.255.255.0c0a80105"},
        {ETH0("math `address` `+256` | attr `string`"), "192.168.2.5/24"},
        {ETH0("math `network` `-2` | attr `address`"), "192.168.1.254"},
        {ETH0("math `mask` `16` | attr `string`"), "192.168.0.0/16"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf out = {.max = 4096};
        struct err e = {0};
        if (sockaddr_execute(slice_str(cases[i][0]), machine, ARRAY_LEN(machine), &out, &e) < 0)
            fail_msg("%s: %s", cases[i][0], e.msg);
        assert_string_equal(buf_cstr(&out), cases[i][1]);
    }
}

static void mistakes_are_named(void **state)
{
    static const char *const cases[][2] = {
        {"{{ GetPrivateIp }}", "not defined"},
        {NAMES("include `colour` `red`"), "\"colour\" is not supported"},
        {NAMES("include `network` `10.0.0/8`"), "\"10.0.0/8\" is not supported"},
        {NAMES("include `flag` ``"), "\"\" is not supported"},
        {NAMES("include `name` `(`"), "the pattern \"(\""},
        {NAMES("sort `name,age`"), "\"name,age\" is not supported"},
        {NAMES("offset 8"), "beyond the 7 addresses"},
        {NAMES("math `address` `1`"), "with a sign"},
        {"{{ attr `name` 1 }}", "expected addresses"},
        {"{{ limit 1 `a` }}", "IfAddr"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf out = {.max = 4096};
        struct err e = {0};
        int r = sockaddr_execute(slice_str(cases[i][0]), machine, ARRAY_LEN(machine), &out, &e);
        if (r >= 0 || !strstr(e.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], e.msg);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(templates_select_addresses),
        cmocka_unit_test(mistakes_are_named),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
