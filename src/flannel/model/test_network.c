#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "flannel/model/network.h"

#define NET "\"Network\":\"10.5.0.0/16\""

static void assert_ip(const struct ip *ip, const char *expected)
{
    char text[IP_TEXT];

    assert_string_equal(ip_text(ip, text), expected);
}

static void a_pool_has_its_defaults(void **state)
{
    static const struct {
        const char *config, *min, *max;
        enum family family;
        unsigned bits;
    } cases[] = {
        {"{" NET "}", "10.5.1.0", "10.5.255.0", V4, 24},
        {"{\"network\":\"10.5.7.7/16\",\"subnetlen\":20}", "10.5.16.0", "10.5.240.0", V4, 20},
        {"{\"Network\":\"10.5.0.0/22\"}", "10.5.1.0", "10.5.3.0", V4, 24},
        {"{\"Network\":\"10.5.0.0/23\"}", "10.5.0.128", "10.5.1.128", V4, 25},
        {"{\"Network\":\"10.5.0.0/28\"}", "10.5.0.4", "10.5.0.12", V4, 30},
        {"{" NET ",\"SubnetMin\":\"0.0.0.0\",\"SubnetLen\":0}", "10.5.1.0", "10.5.255.0", V4, 24},
        {"{" NET ",\"SubnetMin\":\"10.5.0.0\",\"SubnetMax\":\"10.5.9.0\"}", "10.5.0.0", "10.5.9.0",
         V4, 24},
        {"{\"EnableIPv4\":false,\"EnableIPv6\":true,\"IPv6Network\":\"fd00:5::/48\"}",
         "fd00:5:0:1::", "fd00:5:0:ffff::", V6, 64},
    };
    struct arena a;
    struct network net;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct pool *p = &net.pool[cases[i].family];
        assert_int_equal(network_parse(&a, slice_str(cases[i].config), &net, NULL), 0);
        assert_false(network_has(&net, cases[i].family == V4 ? V6 : V4));
        assert_int_equal(p->subnet_bits, cases[i].bits);
        assert_ip(&p->min, cases[i].min);
        assert_ip(&p->max, cases[i].max);
    }
    arena_deinit(&a);
}

static void a_backend_has_its_defaults(void **state)
{
    const char *given = "{" NET ",\"Backend\":{\"Type\":\"vxlan\",\"VNI\":16777215,\"gbp\":true}}";
    struct arena a;
    struct network net;

    arena_init(&a, 1 << 20);
    assert_int_equal(network_parse(&a, SLICE_LIT("{" NET "}"), &net, NULL), 0);
    assert_string_equal(net.backend.type, "udp");
    assert_string_equal(net.backend.mode, "separate");
    assert_int_equal(net.backend.vni, 1);
    assert_int_equal(net.backend.listen_port, 51820);
    assert_int_equal(network_parse(&a, slice_str(given), &net, NULL), 0);
    assert_string_equal(net.backend.type, "vxlan");
    assert_int_equal(net.backend.vni, 16777215);
    assert_true(net.backend.gbp && !net.backend.learning);
    arena_deinit(&a);
}

static void members_of_other_backends_are_not_read(void **state)
{
    const char *given = "{" NET ",\"Backend\":{\"Type\":\"UDP\",\"VNI\":\"\",\"Port\":7}}";
    struct arena a;
    struct network net;

    arena_init(&a, 1 << 20);
    assert_int_equal(network_parse(&a, slice_str(given), &net, NULL), 0);
    assert_int_equal(net.backend.port, 7);
    arena_deinit(&a);
}

static void an_error_names_the_wrong_member(void **state)
{
    static const char *const cases[][2] = {
        {"{}", "Network must be"},
        {"{\"Network\":\"fd00::/48\"}", "Network must be"},
        {"{\"Network\":\"10.5.0.0/29\"}", "too small"},
        {"{" NET ",\"SubnetLen\":17}", "too small"},
        {"{" NET ",\"SubnetLen\":31}", "SubnetLen must be"},
        {"{" NET ",\"SubnetMin\":\"10.6.0.0\"}", "SubnetMin is outside"},
        {"{" NET ",\"SubnetMax\":\"10.5.1.1\"}", "SubnetMax is not the first"},
        {"{" NET ",\"SubnetMin\":\"10.5.2.0\",\"SubnetMax\":\"10.5.1.0\"}", "is above SubnetMax"},
        {"{" NET ",\"EnableIPv6\":true}", "IPv6Network must be"},
        {"{" NET ",\"EnableIPv4\":false}", "neither"},
        {"{" NET ",\"Backend\":{}}", "Type is missing"},
        {"{" NET ",\"Backend\":{\"Type\":\"vxlan\",\"VNI\":16777216}}", "VNI must be"},
        {"{" NET ",\"Backend\":{\"Type\":\"vxlan\",\"GBP\":1}}", "GBP must be"},
    };
    struct arena a;
    struct network net;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        if (network_parse(&a, slice_str(cases[i][0]), &net, &e) >= 0 || !strstr(e.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], e.msg);
    }
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_pool_has_its_defaults),
        cmocka_unit_test(a_backend_has_its_defaults),
        cmocka_unit_test(members_of_other_backends_are_not_read),
        cmocka_unit_test(an_error_names_the_wrong_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
