#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <arpa/inet.h>

#include "base/util.h"
#include "net/ip.h"

static struct cidr cidr(const char *text)
{
    struct cidr c;

    assert_int_equal(cidr_parse(slice_str(text), &c), 0);
    return c;
}

static void text_comes_back_as_it_was(void **state)
{
    static const char *const texts[] = {"10.1.2.3/24", "0.0.0.0/0",  "1.2.3.4/32",
                                        "::/0",        "fd00::1/64", "::1/128"};
    char out[CIDR_TEXT];

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct cidr c = cidr(texts[i]);
        assert_string_equal(cidr_text(&c, out), texts[i]);
    }
}

static void wrong_text_is_refused(void **state)
{
    static const char *const texts[] = {
        "",         "/",           "10.1.2.3",    "10.1.2.3/",   "10.1.2.3/33", "::/129",
        "10.1.2/8", "10.1.2.3/08", "10.1.2.3/-1", "10.1.2.3/1x", "x/8",         "10.1.2.3/8 "};
    struct cidr c;

    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        assert_int_equal(cidr_parse(slice_str(texts[i]), &c), -EINVAL);
}

static void a_network_has_a_first_and_a_last_address(void **state)
{
    static const char *const rows[][4] = {
        {"10.1.2.3/24", "10.1.2.0", "10.1.2.255", "255.255.255.0"},
        {"10.1.2.3/31", "10.1.2.2", "10.1.2.3", "255.255.255.254"},
        {"10.1.2.3/0", "0.0.0.0", "255.255.255.255", "0.0.0.0"},
        {"fd00::5/126", "fd00::4", "fd00::7", "ffff:ffff:ffff:ffff:ffff:ffff:ffff:fffc"},
    };
    char out[IP_TEXT];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct cidr c = cidr(rows[i][0]);
        struct ip first = cidr_first(&c), last = cidr_last(&c), mask = cidr_mask(&c);
        assert_string_equal(ip_text(&first, out), rows[i][1]);
        assert_string_equal(ip_text(&last, out), rows[i][2]);
        assert_string_equal(ip_text(&mask, out), rows[i][3]);
        assert_true(cidr_contains(&c, &first) && cidr_contains(&c, &last));
    }
}

static void addresses_follow_each_other_over_every_byte(void **state)
{
    struct ip a = cidr("10.0.255.255/8").ip, b = cidr("10.1.0.0/8").ip, x;
    char out[IP_TEXT];

    x = ip_next(a);
    assert_true(ip_eq(&x, &b));
    x = ip_prev(b);
    assert_true(ip_eq(&x, &a));
    assert_true(ip_cmp(&a, &b) < 0);
    x = ip_next(cidr("255.255.255.255/8").ip);
    assert_string_equal(ip_text(&x, out), "0.0.0.0");
}

static void families_do_not_mix(void **state)
{
    struct cidr all = cidr("0.0.0.0/0");
    struct ip a = cidr("::1/128").ip;

    assert_false(cidr_contains(&all, &a));
}

static void networks_hold_addresses(void **state)
{
    const struct {
        const char *net, *addr;
        bool in;
    } cases[] = {
        {"127.0.0.1", "127.0.0.1", true},
        {"127.0.0.1", "127.0.0.2", false},
        {"10.0.0.0/9", "10.127.1.1", true},
        {"10.0.0.0/9", "10.128.1.1", false},
        {"0.0.0.0/0", "1.2.3.4", true},
        {"0.0.0.0/0", "::1", false},
        {"::/0", "::1", true},
        {"2001:db8::/33", "2001:db8:7fff::1", true},
        {"2001:db8::/33", "2001:db8:8000::1", false},
        {"10.0.0.0/33", "10.0.0.1", false},
        {"10.0.0.0/", "10.0.0.0", false},
        {"10.0.0.0/-1", "10.0.0.0", false},
        {"", "10.0.0.0", false},
        {"10.0.0.0/8", "", false},
        {"10.0.0.0/008", "10.1.2.3", true},
        {"10.0.0.0/0008", "10.1.2.3", false},
        {"10.0.0.0/264", "10.1.2.3", false},
        {"10.0.0.0/8", "::ffff:10.1.2.3", true},
        {"::ffff:10.0.0.0/104", "10.1.2.3", true},
        {"::ffff:10.0.0.0/104", "11.1.2.3", false},
        {"::/0", "10.1.2.3", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (cidr_matches(slice_str(cases[i].net), cases[i].addr) != cases[i].in)
            fail_msg("%s in %s", cases[i].addr, cases[i].net);
    assert_true(cidr_valid(slice_str("10.0.0.0/8")));
    assert_false(cidr_valid(slice_str("10.0.0.0/8 ")));
}

static void loopback_is_known_in_both_families(void **state)
{
    static const struct {
        const char *text;
        bool loopback;
    } cases[] = {
        {"127.0.0.1", true},   {"127.255.0.9", true}, {"::1", true}, {"::ffff:127.0.0.2", true},
        {"128.0.0.1", false},  {"0.0.0.1", false},    {"::", false}, {"7f00::1", false},
        {"::127.0.0.1", false}};
    struct ip a;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(ip_parse(slice_str(cases[i].text), &a), 0);
        assert_int_equal(ip_is_loopback(&a), cases[i].loopback);
    }
}

static void a_socket_address_gives_its_ip_address(void **state)
{
    const struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_addr = {htonl(0x0a010203)}};
    const struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    const struct sockaddr other = {.sa_family = AF_UNIX};
    const struct {
        const void *sa;
        const char *text;
    } cases[] = {{&v4, "10.1.2.3"}, {&v6, "::1"}, {&other, ""}, {NULL, ""}};
    char out[IP_TEXT];

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct ip a = ip_from_sockaddr(cases[i].sa);
        assert_string_equal(ip_text(&a, out), cases[i].text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_comes_back_as_it_was),
        cmocka_unit_test(wrong_text_is_refused),
        cmocka_unit_test(a_network_has_a_first_and_a_last_address),
        cmocka_unit_test(addresses_follow_each_other_over_every_byte),
        cmocka_unit_test(families_do_not_mix),
        cmocka_unit_test(networks_hold_addresses),
        cmocka_unit_test(loopback_is_known_in_both_families),
        cmocka_unit_test(a_socket_address_gives_its_ip_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
