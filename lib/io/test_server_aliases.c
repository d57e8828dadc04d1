/* The further addresses of a listener. */
#include <setjmp.h>
#include <stdint.h>

#include <cmocka.h>

#include "io/server_aliases.h"
#include "io/server_testing.h"

static const struct ip aliases[] = {{AF_INET, {127, 0, 0, 2}}, {AF_INET, {127, 0, 0, 3}}};

static void aliases_change_and_their_connections_stay(void **state)
{
    struct rig r;

    start(&r, (struct io_server_conf){0}, NULL);
    assert_int_equal(io_server_set_aliases(r.server, 0, aliases, 2, NULL), 0);
    cleanup_close int old = dial_between(&r, "127.0.0.1", "127.0.0.2");
    assert_served(&r, old);
    assert_int_equal(io_server_set_aliases(r.server, 0, &aliases[1], 1, NULL), 0);
    assert_served(&r, old);
    cleanup_close int kept = dial_between(&r, "127.0.0.1", "127.0.0.3"), original = dial(&r);
    assert_served(&r, kept);
    assert_served(&r, original);
    cleanup_close int freed = io_port_reserve(&r.loop, "127.0.0.2", r.port, false, NULL);
    assert_true(freed >= 0);
    finish(&r);
}

static void an_alias_that_is_taken_is_named_and_the_others_are_served(void **state)
{
    struct err e = {0};
    struct rig r;

    start(&r, (struct io_server_conf){0}, NULL);
    const int taken = io_port_reserve(&r.loop, "127.0.0.2", r.port, false, NULL);
    assert_int_equal(io_server_set_aliases(r.server, 0, aliases, 2, &e), -EADDRINUSE);
    assert_non_null(strstr(e.msg, "127.0.0.2"));
    cleanup_close int other = dial_between(&r, "127.0.0.1", "127.0.0.3");
    assert_served(&r, other);
    close(taken);
    assert_int_equal(io_server_set_aliases(r.server, 0, aliases, 2, &e), 0);
    cleanup_close int late = dial_between(&r, "127.0.0.1", "127.0.0.2");
    assert_served(&r, late);
    finish(&r);
}

static void a_server_that_stops_takes_no_alias(void **state)
{
    struct rig r;

    start(&r, (struct io_server_conf){0}, NULL);
    io_server_stop(r.server, 0, on_stopped, &r);
    assert_int_equal(io_server_set_aliases(r.server, 0, aliases, 1, NULL), 0);
    cleanup_close int unused = io_port_reserve(&r.loop, "127.0.0.2", r.port, false, NULL);
    assert_true(unused >= 0);
    finish(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(aliases_change_and_their_connections_stay),
        cmocka_unit_test(an_alias_that_is_taken_is_named_and_the_others_are_served),
        cmocka_unit_test(a_server_that_stops_takes_no_alias),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
