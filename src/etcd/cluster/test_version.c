#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "etcd/cluster/cluster.h"
#include "etcd/cluster/version.h"

static void versions_are_read(void **state)
{
    struct version ret;

    assert_true(version_parse(SLICE_LIT("3.5.16"), &ret) && ret.major == 3 && ret.minor == 5);
    assert_true(version_parse(SLICE_LIT("3.10"), &ret) && ret.minor == 10);
    static const char *const bad[] = {"", "3", "3.", ".5", "not_decided", "3.5x", "3.55555"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_false(version_parse(slice_str(bad[i]), &ret));
}

static void the_oldest_member_decides(void **state)
{
    static const struct {
        const char *now, *servers[3], *next;
    } rows[] = {
        {"", {"3.5.16", "3.5.30", "3.6.1"}, "3.5"},
        {"", {"3.5.16", "", "3.6.1"}, "3.0"},
        {"3.0.0", {"3.5.16", "", "3.6.1"}, ""},
        {"3.0.0", {"3.5.16", "3.4.23", "3.6.1"}, "3.4"},
        {"3.4.0", {"3.5.16", "3.5.1", "3.6"}, "3.5"},
        {"3.5.0", {"3.5.16", "3.5.1", "3.6"}, ""},
        {"3.6.0", {"3.6.1", "3.5.1", "3.6"}, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct version servers[3] = {version_of(rows[i].servers[0]), version_of(rows[i].servers[1]),
                                     version_of(rows[i].servers[2])};
        struct version next = version_decide(version_of(rows[i].now), servers, 3);
        assert_int_equal(version_cmp(next, version_of(rows[i].next)), 0);
    }
}

static void we_are_what_the_cluster_is(void **state)
{
    static const struct {
        const char *now, *others, *we;
    } rows[] = {{NULL, NULL, "3.5"},       {"3.0.0", NULL, "3.5"},  {"3.4.0", NULL, "3.4"},
                {"3.6.0", NULL, "3.6"},    {NULL, "3.4.23", "3.4"}, {"3.4.0", "3.5.16", "3.5"},
                {"3.5.0", "3.7.0", "3.7"}, {"3.7.0", NULL, "3.7"},  {"3.7.0", "3.8.0", "3.7"}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_int_equal(
            version_cmp(version_for_peers(version_of(rows[i].now), version_of(rows[i].others)),
                        version_of(rows[i].we)),
            0);
}

static void clients_see_no_server_that_is_older_than_its_cluster(void **state)
{
    static const struct {
        const char *agreed;
        size_t members;
        const char *server, *cluster, *storage;
    } rows[] = {
        {NULL, 1, "3.6.17", "3.6.0", "3.6.0"},    {"3.0.0", 1, "3.6.17", "3.6.0", "3.6.0"},
        {"3.0.0", 3, "3.6.17", "3.0.0", "3.6.0"}, {"3.4.0", 1, "3.6.17", "3.4.0", "3.6.0"},
        {"3.6.0", 3, "3.6.17", "3.6.0", "3.6.0"}, {"3.7.0", 3, "3.7.4", "3.7.0", "3.7.0"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct cluster c = {.version = (char *)(uintptr_t)rows[i].agreed,
                                  .n = rows[i].members};
        struct version_report told = version_for_clients(&c);
        assert_string_equal(told.server, rows[i].server);
        assert_string_equal(told.cluster, rows[i].cluster);
        assert_string_equal(told.storage, rows[i].storage);
    }
}

static void a_cluster_goes_down_one_step(void **state)
{
    static const char *const bad[][2] = {
        {"3.6", "3.4"}, {"3.5", "3.5"}, {"3.5", "2.4"}, {"3.4", "3.3"}, {"3.5", "x"}};

    assert_null(version_why_not_down(version_of("3.6.0"), version_of("3.5")));
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_non_null(version_why_not_down(version_of(bad[i][0]), version_of(bad[i][1])));
}

static void members_of_3_5_do_not_survive_a_downgrade(void **state)
{
    assert_false(version_survives_going_down(version_of("3.5.16"), version_of("3.4")));
    assert_false(version_survives_going_down(version_of(NULL), version_of("3.4")));
    assert_true(version_survives_going_down(version_of("3.4.23"), version_of("3.4")));
    assert_true(version_survives_going_down(version_of("3.6.1"), version_of("3.5")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(versions_are_read),
        cmocka_unit_test(the_oldest_member_decides),
        cmocka_unit_test(we_are_what_the_cluster_is),
        cmocka_unit_test(clients_see_no_server_that_is_older_than_its_cluster),
        cmocka_unit_test(a_cluster_goes_down_one_step),
        cmocka_unit_test(members_of_3_5_do_not_survive_a_downgrade),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
