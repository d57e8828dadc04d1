/* Imported policies and settings of sys/. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "vault/import/access_testing.h"

static void a_policy_that_cannot_be_imported_denies_its_paths(void **state)
{
    static const struct {
        const char *rules, *more;
    } cases[] = {
        {"path 'kv/a' {capabilities=['scan']}", ""},
        {"path 'kv/a' {capabilities=['read']\nmfa_methods=['m']}", ""},
        {"{'path':[{'kv/a':{'capabilities':['list'],'unknown':1}}]}", ""},
        {"path 'kv/a' {capabilities=['read']}", ",'Expiration':'" FUTURE "'"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        put_policy(q("p%zu", i), cases[i].rules, cases[i].more);
        put_token(q("s.%zu", i), FUTURE, q(",'policies':['p%zu','reader']", i));
    }
    assert_int_equal(trial_import(trial), 0);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_reported(q("policy p%zu is replaced by one that denies its paths", i));
        assert_int_equal(get(q("s.%zu", i), "kv/a"), 403);
        assert_int_equal(get(q("s.%zu", i), "kv/b"), 200);
    }
    assert_int_equal(get(trial->w.root, "sys/policies/acl/p0"), 200);
    assert_non_null(strstr(shown("policy"), "scan"));
}

static void a_policy_without_readable_paths_is_reported_as_a_possible_gain(void **state)
{
    put_policy("broken", "path {{{", "");
    assert_int_equal(trial_import(trial), 0);
    assert_reported("MAY GAIN");
}

static void default_is_the_sources_and_an_expired_policy_stays_gone(void **state)
{
    put_policy("default", "path 'kv/a' {capabilities=['deny']}", "");
    put_policy("over", "path 'kv/b' {capabilities=['deny']}", ",'Expiration':'" PAST "'");
    put_policy("response-wrapping", "# built in", "");
    put_token("s.t", FUTURE, ",'policies':['default','over','reader']");
    assert_int_equal(trial_import(trial), 0);
    assert_string_equal(trial_omissions(trial), "");
    assert_int_equal(get("s.t", "kv/a"), 403);
    assert_int_equal(get("s.t", "kv/b"), 200);
    assert_int_equal(get("s.t", "auth/token/lookup-self"), 403);
}

static void settings_are_shown_as_before(void **state)
{
    static const struct {
        const char *key, *stored, *path, *member, *value;
    } cases[] = {
        {"quotas/rate-limit/a", "{'mount_path':'kv/','path_suffix':'x/*','rate':2.5}",
         "quotas/rate-limit/a", "path", "'kv/x/*'"},
        {"quotas/rate-limit/b", "{'mount_path':'kv/','rate':9,'interval':1500000000}",
         "quotas/rate-limit/b", "interval", "2"},
        {"quotas/config", "{'rate_limit_exempt_paths':null}", "quotas/config",
         "rate_limit_exempt_paths", "[]"},
        {"config/cors", "{'enabled':1,'allowed_origins':['*']}", "config/cors", "enabled", "true"},
        {"audited-headers-config/audited-headers", "{'x-a':{'hmac':true}}",
         "config/auditing/request-headers/x-a", "x-a", "{'hmac':true}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        trial_put(trial, q("sys/%s", cases[i].key), q("%s", cases[i].stored));
    trial_put(trial, "sys/quotas/rate-limit/c", q("{'rate':9,'group_by':'entity_then_ip'}"));
    assert_int_equal(trial_import(trial), 0);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(get(trial->w.root, q("sys/%s", cases[i].path)), 200);
        assert_string_equal(shown(cases[i].member), cases[i].value);
    }
    assert_reported("quotas/rate-limit/c");
    assert_int_equal(get(trial->w.root, "sys/quotas/rate-limit/c"), 404);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TRIAL_TEST(a_policy_that_cannot_be_imported_denies_its_paths),
        TRIAL_TEST(a_policy_without_readable_paths_is_reported_as_a_possible_gain),
        TRIAL_TEST(default_is_the_sources_and_an_expired_policy_stays_gone),
        TRIAL_TEST(settings_are_shown_as_before),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
