/* Large acls: the short ways decide as the long ones do, and in few steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/policy/policy_internal.h"

static const struct policy_subject ann = {.entity_name = {(const uint8_t *)"a", 1}};
static unsigned seed = 1;

static unsigned draw(unsigned n)
{
    seed = seed * 1103515245 + 12345;
    return (seed >> 16) % n;
}

/* Of so few words that rules and paths often meet. */
static void draw_path(struct buf *to, bool of_rule)
{
    static const char *const words[] = {"a", "b", "ab", "+", "+a",
                                        "",  "A", "aB", "+", "{{identity.entity.name}}"};

    for (unsigned n = 1 + draw(4); n--;)
        buf_printf(to, "%s%s", words[draw(of_rule ? ARRAY_LEN(words) : 6)], n ? "/" : "");
    if (of_rule && to->p[to->n - 1] != '+' && draw(2))
        buf_printf(to, "*");
}

struct rules {
    struct policy *policy;
    struct acl *whole, *base, *over;
};

static struct rules rules_of(const struct buf *text)
{
    struct rules r;

    assert_int_equal(policy_parse(SLICE_LIT("p"), buf_slice(text), &r.policy, NULL), 0);
    const struct policy *p = r.policy;
    assert_int_equal(acl_new(&p, 1, &ann, &r.whole), 0);
    assert_int_equal(acl_new(&p, 1, NULL, &r.base), 0);
    assert_int_equal(acl_new_over(r.base, &p, 1, &ann, &r.over), 0);
    return r;
}

static void rules_free(struct rules *r)
{
    policy_free(r->policy);
    acl_free(r->whole);
    acl_free(r->base);
    acl_free(r->over);
}

static void assert_as_one_by_one(struct rule_index x, const struct acl_path *path, bool exact)
{
    const struct rule *best = NULL;

    for (size_t i = 0; i < x.n; i++)
        if ((x.v[i]->kind == RULE_EXACT) == exact && rule_matches(x.v[i], path, path->text) &&
            (!best || rule_order(x.v[i], best) < 0))
            best = x.v[i];
    assert_ptr_equal(index_better(x, path, path->text, exact, NULL), best);
}

static void assert_same_verdict(const struct rules *r, struct slice text)
{
    struct acl_query q = {.capability = draw(2) ? CAP_READ : CAP_LIST,
                          .path = {text, &text, draw(2)}};
    struct acl_verdict whole, over;

    assert_as_one_by_one(r->whole->wilds, &q.path, false);
    assert_as_one_by_one(r->whole->cased, &q.path, draw(2));
    acl_check(r->whole, &q, &whole);
    acl_check(r->over, &q, &over);
    assert_int_equal(over.reason, whole.reason);
    assert_int_equal(acl_capabilities(r->over, &q.path), acl_capabilities(r->whole, &q.path));
    assert_int_equal(acl_any_below(r->over, text), acl_any_below(r->whole, text));
}

static void index_and_layers_change_no_verdict(void **state)
{
    static const char *const grants[] = {"read", "list", "deny"};
    cleanup_buf struct buf text;
    unsigned layered = 0;
    struct arena a;

    buf_init(&text, POLICY_TEXT_MAX);
    for (int round = 0; round < 400; round++) {
        buf_clear(&text);
        for (unsigned n = 1 + draw(200); n--;) {
            buf_printf(&text, "path \"");
            draw_path(&text, true);
            buf_printf(&text, "\" {capabilities=[\"%s\"]}\n", grants[draw(3)]);
        }
        struct rules r = rules_of(&text);
        layered += r.over->base != NULL;
        for (int i = 0; i < 100; i++) {
            buf_clear(&text);
            draw_path(&text, false);
            assert_same_verdict(&r, buf_slice(&text));
        }
        arena_init(&a, 1 << 20);
        assert_true(json_equal(acl_describe(r.over, &a), acl_describe(r.whole, &a)));
        arena_deinit(&a);
        rules_free(&r);
    }
    assert_uint_in_range(layered, 50, 350); /* both with and without rules that have to be merged */
}

static void count(void *n, const struct rule *rule)
{
    ++*(size_t *)n;
}

static struct rules many(const char *before, const char *after)
{
    cleanup_buf struct buf text;

    buf_init(&text, POLICY_TEXT_MAX);
    buf_printf(&text, "path \"home/{{identity.entity.name}}\" {capabilities=[\"read\"]}\n");
    for (int i = 1; i < POLICY_PATHS_MAX; i++)
        buf_printf(&text, "path \"%s%d%s\" {capabilities=[\"read\"]}\n", before, i, after);
    return rules_of(&text);
}

static void of_ten_thousand_rules_few_are_tried_and_none_copied(void **state)
{
    static const char *const shapes[][2] = {
        {"kv/+/app", "/*"}, {"+/+/app", "/+"}, {"kv/Data/App", "/x"}};

    for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
        struct rules r = many(shapes[i][0], shapes[i][1]);
        size_t tried = 0;

        index_visit(r.base->wilds, SLICE_LIT("kv/data/app4711/x"), count, &tried);
        index_visit(r.base->cased, SLICE_LIT("kv/data/app4711/x"), count, &tried);
        assert_uint_in_range(tried, 1, 8);
        assert_uint_in_range(acl_bytes(r.over), 1, 1024);
        rules_free(&r);
    }
}

static void a_template_in_many_rules_is_filled_in_once(void **state)
{
    struct rules r = many("kv/{{ identity.entity.name }}/", "");
    cleanup_buf struct buf key;

    buf_init(&key, 8);
    assert_int_equal(policy_templates(r.policy, &ann, &key), 0);
    rules_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(index_and_layers_change_no_verdict),
        cmocka_unit_test(of_ten_thousand_rules_few_are_tried_and_none_copied),
        cmocka_unit_test(a_template_in_many_rules_is_filled_in_once),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
