#include "fleet/core/drain_rules.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "fleet/core/text.h"

static struct arena arena = {.max = SIZE_MAX};

/* Parses JSON that is written with single quotes in place of double quotes. */
static struct json *parse(const char *text)
{
    char *copy = arena_dup(&arena, text, strlen(text));
    struct json *json;

    for (char *c = copy; (c = strchr(c, '\''));)
        *c = '"';
    assert_int_equal(json_parse(&arena, slice_str(copy), &json, NULL), 0);
    return json;
}

#define OWNER(kind, controls)                                                                      \
    "'metadata':{'ownerReferences':[{'kind':'" kind "','controller':" #controls "}]}"

static void only_a_possible_name_is_looked_up(void **state)
{
    static const char *const impossible[] = {"", "a b", "a/scale", "a%", "a?watch=1", "..", "A"};

    for (size_t i = 0; i < ARRAY_LEN(impossible); i++)
        assert_false(drain_is_object_name(impossible[i]));
    assert_true(drain_is_object_name("web-5d8f.v2"));
    assert_true(drain_is_object_name(text_fmt(&arena, "%0253d", 0)));
    assert_false(drain_is_object_name(text_fmt(&arena, "%0254d", 0)));
}

static void a_drain_evicts_what_can_run_elsewhere(void **state)
{
    static const struct {
        const char *pod;
        bool reboot, removal;
    } cases[] = {
        {"{" OWNER("ReplicaSet", true) "}", true, true},
        {"{" OWNER("DaemonSet", true) "}", false, false},
        {"{" OWNER("Node", true) "}", false, false},
        {"{" OWNER("ConfigMap", false) "}", false, true},
        {"{" OWNER("Job", true) ",'status':{'phase':'Succeeded'}}", false, false},
        {"{}", false, true},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(drain_must_evict(parse(cases[i].pod), false), cases[i].reboot);
        assert_int_equal(drain_must_evict(parse(cases[i].pod), true), cases[i].removal);
    }
}

#define TERM(key, values)                                                                          \
    "{'matchExpressions':[{'key':'" key "','operator':'In','values':[" values "]}]}"

static void only_one_machine_binds_a_pod_or_a_volume(void **state)
{
    static const struct {
        const char *terms;
        bool is_bound;
    } cases[] = {
        {TERM("kubernetes.io/hostname", "'a'"), true},
        {TERM("kubernetes.io/hostname", "'a','b'"), false},
        {TERM("kubernetes.io/hostname", "'a'") "," TERM("kubernetes.io/hostname", "'b'"), false},
        {TERM("topology.kubernetes.io/zone", "'a'"), false},
        {"", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const char *selector = text_fmt(&arena, "{'nodeSelectorTerms':[%s]}", cases[i].terms);
        const char *volume =
            text_fmt(&arena, "{'spec':{'nodeAffinity':{'required':%s}}}", selector);
        const char *pod = text_fmt(&arena,
                                   "{'spec':{'affinity':{'nodeAffinity':{'"
                                   "requiredDuringSchedulingIgnoredDuringExecution':%s}}}}",
                                   selector);
        assert_int_equal(drain_volume_is_bound(parse(volume)), cases[i].is_bound);
        assert_int_equal(drain_pod_is_bound(parse(pod)), cases[i].is_bound);
    }
    assert_true(drain_volume_is_bound(parse("{'spec':{'local':{}}}")));
    assert_true(
        drain_pod_is_bound(parse("{'spec':{'nodeSelector':{'kubernetes.io/hostname':'a'}}}")));
    assert_false(drain_pod_is_bound(parse("{'spec':{'nodeName':'a'}}")));
}

/* Each letter is a pod: movable, bound, unready, pending or being deleted. */
static enum drain_verdict judge(const char *letters, const char *budgets, struct err *e)
{
    struct drain_pod pods[8];
    size_t n = 0;

    for (const char *c = letters; *c; c++) {
        const char *pod =
            text_fmt(&arena,
                     "{'metadata':{'namespace':'shop','name':'db-0','labels':{'app':'db'}%s},"
                     "'status':{'phase':'%s','conditions':[{'type':'Ready','status':'%s'}]}}",
                     *c == 'd' ? ",'deletionTimestamp':'now'" : "",
                     *c == 'p' ? "Pending" : "Running", strchr("up", *c) ? "False" : "True");
        pods[n++] = (struct drain_pod){parse(pod), *c == 'b'};
    }
    return drain_check_budgets(pods, n, parse(text_fmt(&arena, "[%s]", budgets)), e);
}

/* clang-format off */
#define BUDGET_OF(namespace, spec, all, ready, desired, allowed) \
    "{'metadata':{'namespace':'" namespace "','name':'db','generation':2},'spec':{" spec "},'status':{'observedGeneration':2," \
    "'expectedPods':" #all ",'currentHealthy':" #ready ",'desiredHealthy':" #desired ",'disruptionsAllowed':" #allowed "}}"
#define DB "'selector':{'matchLabels':{'app':'db'}}"
#define BUDGET(all, ready, desired, allowed) BUDGET_OF("shop", DB, all, ready, desired, allowed)
#define NONE_MAY_GO(namespace, spec) BUDGET_OF(namespace, spec, 1, 1, 1, 0)

static void budgets_are_judged_before_any_eviction(void **state)
{
    static const struct {
        const char *pods, *budgets;
        enum drain_verdict verdict;
        const char *reason;
    } cases[] = {
        {"mb", "", DRAIN_ALLOWED},
        {"m", BUDGET(1, 1, 1, 0), DRAIN_NEVER, "shop/db demands 1 of 1 pods, and 1 would be away"},
        {"pd", BUDGET(1, 1, 1, 0), DRAIN_ALLOWED},
        {"mm", BUDGET(3, 3, 2, 1), DRAIN_ALLOWED},
        {"mb", BUDGET(3, 3, 2, 1), DRAIN_ALLOWED},
        {"bb", BUDGET(3, 3, 2, 1), DRAIN_NEVER, "2 of 3 pods, and 2 would be away"},
        {"bb", BUDGET(4, 3, 2, 1), DRAIN_LATER, "only 3 of 4 are ready"},
        {"m", BUDGET(3, 2, 2, 0), DRAIN_LATER},
        {"u", BUDGET(3, 2, 2, 0), DRAIN_ALLOWED},
        {"u", BUDGET(3, 1, 2, 0), DRAIN_LATER},
        {"u", BUDGET_OF("shop", DB ",'unhealthyPodEvictionPolicy':'AlwaysAllow'", 3, 1, 2, 0), DRAIN_ALLOWED},
        {"m", BUDGET(3, 3, 1, 2) "," BUDGET(3, 3, 1, 2), DRAIN_NEVER, "both select the pod shop/db-0"},
        {"m", "{'metadata':{'namespace':'shop','generation':1},'spec':{" DB "}}", DRAIN_LATER},
        {"m", NONE_MAY_GO("other", DB), DRAIN_ALLOWED},
        {"m", NONE_MAY_GO("shop", ""), DRAIN_ALLOWED},
        {"m", NONE_MAY_GO("shop", "'selector':{}"), DRAIN_NEVER},
        {"m", NONE_MAY_GO("shop", "'selector':{'matchLabels':{'app':'web'}}"), DRAIN_ALLOWED},
        {"m", NONE_MAY_GO("shop", "'selector':{'matchExpressions':[{'key':'app','operator':'In','values':['web','db']}]}"), DRAIN_NEVER},
        {"m", NONE_MAY_GO("shop", "'selector':{'matchExpressions':[{'key':'app','operator':'DoesNotExist'}]}"), DRAIN_ALLOWED},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct err e = {0};
        const enum drain_verdict verdict = judge(cases[i].pods, cases[i].budgets, &e);
        if (verdict != cases[i].verdict || !strstr(e.msg, cases[i].reason ?: ""))
            fail_msg("case %zu has the verdict %d: %s", i, verdict, e.msg);
    }
}
/* clang-format on */

static int release(void **state)
{
    arena_deinit(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_possible_name_is_looked_up),
        cmocka_unit_test(a_drain_evicts_what_can_run_elsewhere),
        cmocka_unit_test(only_one_machine_binds_a_pod_or_a_volume),
        cmocka_unit_test(budgets_are_judged_before_any_eviction),
    };

    return cmocka_run_group_tests(tests, NULL, release);
}
