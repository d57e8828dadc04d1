/* The pure parts: lives, networks, lists of names, records. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "vault/token/lease_store.h"
#include "vault/core/names.h"
#include "vault/token/token_record.h"
#include "vault/token/ttl.h"

#define ARENA_BYTES (1 << 20)

static void lives_are_what_was_asked_within_bounds(void **state)
{
    const struct {
        const char *what;
        int64_t increment, given, period, given_max, explicit_max, age;
        int64_t ttl; /* negative: past the ceiling */
        bool capped, period_capped;
    } cases[] = {
        {"the mount's default", 0, 0, 0, 0, 0, 0, 100, false, false},
        {"the engine's", 0, 50, 0, 0, 0, 0, 50, false, false},
        {"what was asked for wins", 70, 50, 0, 0, 0, 0, 70, false, false},
        {"the mount's maximum", 5000, 0, 0, 0, 0, 0, 1000, true, false},
        {"the engine's maximum", 5000, 0, 0, 300, 0, 0, 300, true, false},
        {"an engine's maximum above the mount's", 5000, 0, 0, 9000, 0, 0, 1000, true, false},
        {"the explicit maximum", 5000, 0, 0, 300, 200, 0, 200, true, false},
        {"what is left", 0, 0, 0, 0, 0, 950, 50, true, false},
        {"nothing is left", 0, 0, 0, 0, 0, 1000, 0, true, false},
        {"past the end", 0, 0, 0, 0, 0, 1001, -1, false, false},
        {"a period has no maximum", 0, 0, 60, 0, 0, 999999, 60, false, false},
        {"a period ignores the increment", 70, 0, 60, 0, 0, 0, 60, false, false},
        {"a period above the maximum", 0, 0, 2000, 0, 0, 0, 1000, false, true},
        {"a period with an explicit maximum", 0, 0, 60, 0, 90, 50, 40, true, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct ttl_ask q = {
            .increment_s = cases[i].increment,
            .given_s = cases[i].given,
            .period_s = cases[i].period,
            .given_max_s = cases[i].given_max,
            .explicit_max_s = cases[i].explicit_max,
            .default_s = 100,
            .max_s = 1000,
            .start_ns = 1000 * NS_PER_S + 999999999,
            .now_ns = (1000 + (uint64_t)cases[i].age) * NS_PER_S,
        };
        struct ttl_answer a;
        int r = ttl_resolve(&q, &a);
        if (r != (cases[i].ttl < 0 ? -ERANGE : 0) || (r == 0 && a.ttl_s != cases[i].ttl) ||
            (r == 0 && (a.capped != cases[i].capped || a.period_capped != cases[i].period_capped)))
            fail_msg("%s: %d, %lld", cases[i].what, r, (long long)a.ttl_s);
    }
}

static void names_are_lower_case_sorted_once(void **state)
{
    struct arena a;
    struct slice in[] = {slice_str(" Zed "), slice_str("app"), slice_str("APP"), slice_str("")};
    struct names out, root = {in, 4};

    arena_init(&a, ARENA_BYTES);
    assert_int_equal(names_clean(&a, root, true, &out), 0);
    assert_true(slice_eq_str(names_text(&a, out), "[\"app\" \"default\" \"zed\"]"));
    in[3] = slice_str("Root");
    assert_int_equal(names_clean(&a, root, true, &out), 0);
    assert_true(slice_eq_str(names_text(&a, out), "[\"root\"]"));
    arena_deinit(&a);
}

static void a_star_matches_anywhere(void **state)
{
    const struct {
        const char *pattern, *name;
        bool hit;
    } cases[] = {
        {"*", "x", true},      {"a*", "abc", true},     {"a*", "bac", false}, {"*c", "abc", true},
        {"*c", "ca", false},   {"*b*", "abc", true},    {"*b*", "ac", false}, {"a", "a", true},
        {"a", "ab", false},    {"a*c", "abc", true},    {"**", "", true},     {"abc*", "ab", false},
        {"a*c", "abd", false}, {"ab*bc", "abc", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice p = slice_str(cases[i].pattern);
        if (names_has_glob((struct names){&p, 1}, slice_str(cases[i].name)) != cases[i].hit)
            fail_msg("%s, %s", cases[i].pattern, cases[i].name);
    }
}

static void records_come_back_as_they_were(void **state)
{
    struct arena a;
    struct slice policies[] = {slice_str("a"), slice_str("b\"\\")};
    struct token t = {.accessor = slice_str("acc"),
                      .parent = slice_str("p"),
                      .policies = policies,
                      .npolicies = 2,
                      .path = slice_str("auth/x/login"),
                      .created_ns = 1700000000123456789,
                      .expires_ns = 1800000000123456789,
                      .num_uses = -1,
                      .renewable = true};
    struct token back;

    arena_init(&a, ARENA_BYTES);
    t.meta = json_obj(&a);
    json_set_cstr(t.meta, "k", json_cstr(&a, "v"));
    struct slice text = token_record_encode(&a, &t);
    assert_int_equal(token_record_decode(&a, text, &back), 0);
    assert_true(slice_eq(token_record_encode(&a, &back), text));
    assert_int_equal(back.expires_ns, t.expires_ns);
    assert_int_equal(back.num_uses, -1);
    assert_true(slice_eq(back.policies[1], policies[1]));

    struct lease l = {.token_hash = slice_str("h"), .expires_ns = 5, .due_ns = 6, .attempts = 2},
                 again;
    text = lease_record_encode(&a, &l);
    assert_int_equal(lease_record_decode(&a, text, &again), 0);
    assert_true(slice_eq(lease_record_encode(&a, &again), text));
    arena_deinit(&a);
}

static void damaged_records_are_refused(void **state)
{
    static const char *const bad[] = {
        "",
        "[]",
        "{\"policies\":1}",
        "{\"policies\":[1]}",
        "{\"expires_ns\":-1}",
        "{\"expires_ns\":1e99}",
        "{\"meta\":[]}",
        "{\"internal\":\"x\"}",
        "{\"ttl_s\":\"x\"}",
    };
    struct arena a;
    struct token t;

    arena_init(&a, ARENA_BYTES);
    for (size_t i = 1; i < ARRAY_LEN(bad); i++)
        if (token_record_decode(&a, slice_str(bad[i]), &t) == 0)
            fail_msg("%s", bad[i]);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lives_are_what_was_asked_within_bounds),
        cmocka_unit_test(names_are_lower_case_sorted_once),
        cmocka_unit_test(a_star_matches_anywhere),
        cmocka_unit_test(records_come_back_as_they_were),
        cmocka_unit_test(damaged_records_are_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
