/* Addresses, the setting `names` and the pods' networks. */
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "fleet/core/address.h"
#include "fleet/core/identity.h"
#include "fleet/core/pod_network.h"

static struct arena a;

static struct settings settings(void)
{
    return (struct settings){
        .id = "0a00bc00de12", .ca = "x", .issuer = "", .cert_ttl_s = 900, .services = json_arr(&a)};
}

static void a_machine_has_a_canonical_unicast_address(void **state)
{
    static const char *const refused[] = {"::",      "fe80::1",   "ff02::1",   "::ffff:10.0.0.1",
                                          "FD00::1", "fd00:0::1", "[fd00::1]", "fd00::1%eth0"};

    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        assert_int_equal(machine_check_address(refused[i], NULL), ERR_USAGE);
    assert_int_equal(machine_check_address(address_canonical(&a, "[FD00:0::01]"), NULL), 0);
}

static void only_whole_addresses_are_replaced(void **state)
{
    assert_string_equal(address_replace(&a,
                                        "10.0.0.1:53,110.0.0.1 10.0.0.12 10.0.0.1.test=10.0.0.1",
                                        "10.0.0.1", "X"),
                        "X:53,110.0.0.1 10.0.0.12 10.0.0.1.test=X");
    assert_string_equal(
        address_replace(&a, "[fd00::1]:53 fd00::1:2 1:fd00::1 fd00::1a", "fd00::1", "X"),
        "[X]:53 fd00::1:2 1:fd00::1 fd00::1a");
}

static void names_are_hosts_or_addresses(void **state)
{
    static const char *const refused[] = {",",         "a,,b", "*.a",  "a:80",      "a b",
                                          "-a",        "a-.b", "a..b", "a.",        "10.0.0.256",
                                          "127.0.0.2", "::",   "a@b",  "10.0.0.0/8"};
    const char *many = "";

    for (size_t i = 0; i < ARRAY_LEN(refused); i++)
        assert_int_equal(names_check(refused[i], NULL), ERR_USAGE);
    assert_int_equal(names_check(text_fmt(&a, "a%063d", 0), NULL), ERR_USAGE);
    for (size_t i = 0; i <= NAMES_MAX; i++) {
        assert_int_equal(names_check(many, NULL), 0);
        many = text_join(&a, many, ",", "1.a-b");
    }
    assert_int_equal(names_check(many, NULL), ERR_USAGE);
}

static void only_the_servers_get_the_names_and_each_once(void **state)
{
    const struct machine m = {.address = "10.0.0.1"};
    struct settings s = settings();

    assert_int_equal(
        json_parse_object(
            &a,
            SLICE_LIT("{\"config\":{\"all\":{\"names\":\"A.test, a.test,10.0.0.1,FD00:0::1\"}}}"),
            &s.known, NULL),
        0);
    const struct names names = identity_names(&a, identity_find("vault"), &s, &m);
    assert_string_equal(names.addresses, "10.0.0.1,127.0.0.1,fd00::1");
    assert_string_equal(names.hosts, "localhost,a.test");
    assert_string_equal(identity_names(&a, identity_find("kubelet"), &s, &m).hosts, "");
}

static void the_first_pod_network_has_the_machines_family(void **state)
{
    static const struct {
        const char *option, *address, *chosen;
    } cases[] = {
        {NULL, "10.0.0.1", DEFAULT_POD_NETWORK},
        {NULL, "fd00::1", "fd0a:bc:de::/48"},
        {"FD01:0::/48,10.8.0.0/16", "10.0.0.1", "10.8.0.0/16,fd01::/48"},
        {"10.8.0.0/16,fd01::/48", "fd00::1", "fd01::/48,10.8.0.0/16"},
        {"fd01::/48", "10.0.0.1", ""},
        {"fd01::/64", "fd00::1", ""},
        {"10.8.0.0/16,10.9.0.0/16", "10.0.0.1", ""},
        {"", "10.0.0.1", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct settings s = settings();
        assert_int_equal(pod_network_choose(&a, cases[i].option, cases[i].address, &s, NULL),
                         *cases[i].chosen ? 0 : ERR_USAGE);
        assert_string_equal(s.pod_network ?: "", cases[i].chosen);
    }
}

static void a_dual_stack_roster_stays_readable_for_older_releases(void **state)
{
    const struct machine m = {.name = "m", .address = "fd00::1", .key = ""};
    struct settings s = settings();
    struct roster roster = {0};

    s.pod_network = "10.8.0.0/16,fd01::/48";
    struct json *stored = settings_json(&a, &s);
    assert_string_equal(text_member(&a, stored, "pod_network"), "10.8.0.0/16");
    assert_int_equal(settings_read(&a, stored, &roster.settings, NULL), 0);
    assert_string_equal(roster.settings.pod_network, s.pod_network);
    assert_int_equal(roster_check_new(&roster, &m, NULL), ERR_USAGE);
}

static void only_name_servers_at_old_addresses_are_replaced(void **state)
{
    static const char *const cases[][2] = {
        {"search a\n\nnameserver 10.0.0.2\noptions b\n", "search a\n\nnameserver NEW\noptions b\n"},
        {"nameserver\tFD00:0::2 # a\nnameserver 10.0.0.2", "nameserver\tNEW # a\nnameserver NEW"},
        {"# nameserver 10.0.0.2\nnameserver 10.0.0.22\nnameserver", "none"},
    };
    const struct json *old = text_object(&a, "10.0.0.2", "", "fd00::2", "", NULL);

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(address_replace_nameservers(&a, cases[i][0], old, "NEW") ?: "none",
                            cases[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_machine_has_a_canonical_unicast_address),
        cmocka_unit_test(only_whole_addresses_are_replaced),
        cmocka_unit_test(only_name_servers_at_old_addresses_are_replaced),
        cmocka_unit_test(names_are_hosts_or_addresses),
        cmocka_unit_test(only_the_servers_get_the_names_and_each_once),
        cmocka_unit_test(the_first_pod_network_has_the_machines_family),
        cmocka_unit_test(a_dual_stack_roster_stays_readable_for_older_releases),
    };

    arena_init(&a, ARENA_MAX);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&a);
    return failed;
}
