#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "net/subnet_env.h"

#define REST "FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_MTU=1450\nFLANNEL_IPMASQ=true"

static void a_file_may_have_been_written_by_hand(void **state)
{
    static const char *const cases[] = {
        "FLANNEL_SUBNET=10.5.7.1/24\r\n" REST,
        "\xef\xbb\xbf"
        "FLANNEL_SUBNET=10.5.7.1/24\n" REST,
        "FLANNEL_SUBNET=\"10.5.7.1/24\"\n" REST,
        "export  FLANNEL_SUBNET='10.5.7.0/24'\n" REST,
        "FLANNEL_SUBNET = 10.5.7.1/24 # rack 7\n#FLANNEL_SUBNET=10.5.8.1/24\n" REST,
    };
    char text[CIDR_TEXT];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct subnet_env env;
        struct err e = {0};
        if (subnet_env_parse(slice_str(cases[i]), &env, &e) < 0)
            fail_msg("%s: %s", cases[i], e.msg);
        assert_string_equal(cidr_text(&env.subnet[0], text), "10.5.7.0/24");
        assert_true(env.mtu == 1450 && env.ip_masq);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_file_may_have_been_written_by_hand)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
