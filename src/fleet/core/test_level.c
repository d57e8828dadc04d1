#include "fleet/core/level.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "fleet/core/roster.h"

#define SETTINGS(more)                                                                             \
    "{\"version\":1,\"id\":\"0a\",\"services\":[],\"ca\":\"x\",\"vault_storage\":\"etcd\","        \
    "\"pod_network\":\"10.244.0.0/14\",\"cert_ttl_s\":900" more "}"

static struct arena a;

static void a_fleet_is_told_only_the_changes_that_concern_it(void **state)
{
    assert_non_null(strstr(level_changes(&a, 0, LEVEL_HAS_SKYDNS), "TXT record"));
    assert_null(strstr(level_changes(&a, 0, 0), "TXT record"));
    assert_non_null(strstr(level_changes(&a, 0, LEVEL_IS_TRUSTED), "erases the beginning"));
    assert_null(strstr(level_changes(&a, 0, 0), "erases the beginning"));
    assert_string_equal(level_changes(&a, LEVEL_NEWEST, ~0u), "");
    assert_string_equal(level_changes(&a, LEVEL_NEWEST + 1, ~0u), "");
}

static void each_level_says_that_it_ends_the_way_back(void **state)
{
    for (int64_t level = 0; level < LEVEL_NEWEST; level++) {
        assert_non_null(strstr(level_changes(&a, level, 0), "apt refuses"));
        assert_string_not_equal(level_changes(&a, level, 0), level_changes(&a, level + 1, 0));
    }
}

static void only_the_same_release_is_sure_to_know_a_level(void **state)
{
    static const struct {
        const char *version, *obstacle;
    } cases[] = {
        {"0.5.0+git2+deb12", NULL},
        {"0.5.0+git2+deb13", NULL},
        {"0.3.0", "runs 0.3.0, not 0.5.0+git2+deb12"},
        {"0.5.0+git3", "runs 0.5.0+git3, not 0.5.0+git2+deb12"},
        {"\033[2J", "runs ?[2J, not 0.5.0+git2+deb12"},
        {"", "reports no version"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(level_obstacle(&a, slice_str(cases[i].version), "0.5.0+git2+deb12")
                                ?: "none",
                            cases[i].obstacle ?: "none");
}

static void the_settings_keep_their_level_and_a_damaged_one_is_not_zero(void **state)
{
    static const struct {
        const char *text;
        int64_t level;
    } cases[] = {
        {SETTINGS(""), 0},
        {SETTINGS(",\"level\":1"), 1},
        {SETTINGS(",\"level\":99"), 99},
        {SETTINGS(",\"level\":-1"), -1},
        {SETTINGS(",\"level\":\"one\""), -1},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *obj = NULL;
        struct settings s;

        assert_int_equal(json_parse(&a, slice_str(cases[i].text), &obj, NULL), 0);
        assert_int_equal(settings_read(&a, obj, &s, NULL), cases[i].level < 0 ? ERR_MALFORMED : 0);
        if (cases[i].level < 0)
            continue;
        assert_int_equal(s.level, cases[i].level);
        s.known = NULL;
        assert_int_equal(json_get_i64(settings_json(&a, &s), "level", -1), cases[i].level ?: -1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_fleet_is_told_only_the_changes_that_concern_it),
        cmocka_unit_test(each_level_says_that_it_ends_the_way_back),
        cmocka_unit_test(only_the_same_release_is_sure_to_know_a_level),
        cmocka_unit_test(the_settings_keep_their_level_and_a_damaged_one_is_not_zero),
    };

    arena_init(&a, 1 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&a);
    return failed;
}
