/* Templates of claims. In the tables, ' stands for ". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "vault/core/request.h"
#include "vault/identity/oidc/template.h"

#define NOW_S 1000000

static struct arena arena;

static struct slice quoted(const char *text)
{
    char *copy = arena_dup(&arena, text, strlen(text));

    for (char *c = copy; *c; c++)
        if (*c == '\'')
            *c = '"';
    return slice_str(copy);
}

static struct json *parse(const char *text)
{
    struct json *v = NULL;

    assert_int_equal(json_parse(&arena, quoted(text), &v, NULL), 0);
    return v;
}

static struct policy_subject ann(void)
{
    return (struct policy_subject){
        .entity_id = SLICE_LIT("e1"),
        .entity_name = SLICE_LIT("a\",\"admin\":\"yes\\"),
        .entity_metadata = parse("{'a.b':'{{time.now}}','sub':'root'}"),
        .aliases = parse("[{'mount_accessor':'m1','id':'a1','name':'x/"
                         "y','metadata':{'k':'v'},'custom_metadata':null}]"),
        .groups = parse("[{'id':'g1','name':'dev'},{'id':'g2','name':'*'}]"),
    };
}

static void parameters_give_values(void **state)
{
    static const struct {
        const char *template, *of_ann, *of_nobody;
    } cases[] = {
        {"", "{}", "{}"},
        {"{'a':{'b':1},'a':{'c':[true]}}\r\n", "{'a':{'c':[true]}}", "{'a':{'c':[true]}}"},
        {"{'a':{{ identity.entity.id }}}", "{'a':'e1'}", "{'a':''}"},
        {"{'a':{{identity.entity.name}}}", "{'a':'a\\',\\'admin\\':\\'yes\\\\'}", "{'a':''}"},
        {"{'a':{{identity.entity.metadata}}}", "{'a':{'a.b':'{{time.now}}','sub':'root'}}",
         "{'a':{}}"},
        {"{'a':[{{identity.entity.metadata.a.b}},{{identity.entity.metadata.c}}]}",
         "{'a':['{{time.now}}','']}", "{'a':['','']}"},
        {"{'a':{{identity.entity.groups.ids}},'b':{{identity.entity.groups.names}}}",
         "{'a':['g1','g2'],'b':['dev','*']}", "{'a':null,'b':null}"},
        {"{'a':[{{identity.entity.aliases.m1.id}},{{identity.entity.aliases.m1.name}},{{identity."
         "entity.aliases.m2.name}}]}",
         "{'a':['a1','x/y','']}", "{'a':['','','']}"},
        {"{'a':[{{identity.entity.aliases.m1.metadata.k}},{{identity.entity.aliases.m1.custom_"
         "metadata}}]}",
         "{'a':['v',{}]}", "{'a':['',{}]}"},
        {"{'a':[{{time.now}},{{time.now.plus.1.5h}},'\\'{{time.now.minus.1d}}']}",
         "{'a':[1000000,1005400,'\\'913600']}", "{'a':[1000000,1005400,'\\'913600']}"},
    };
    const struct policy_subject subjects[] = {ann(), {{0}}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        for (size_t k = 0; k < ARRAY_LEN(subjects); k++) {
            struct json *claims = NULL;
            assert_int_equal(oidc_template_render(&arena, quoted(cases[i].template), &subjects[k],
                                                  NOW_S, &claims, NULL),
                             0);
            if (!json_equal(claims, parse(k ? cases[i].of_nobody : cases[i].of_ann)))
                fail_msg("%s gives %.*s", cases[i].template, SLICE_ARG(json_text(&arena, claims)));
        }
}

static void a_template_is_refused_whoever_the_subject_is(void **state)
{
    static const struct {
        const char *template, *words;
    } cases[] = {
        {"{{identity.entity.metadata}}", "whole value"},
        {"{ {{identity.entity.name}} \n: 1}", "whole value"},
        {"{'a':{'b':1,{{identity.entity.name}}:1}}", "whole value"},
        {"{'a':'{{identity.entity.groups.names}}'}", "without quotes"},
        {"{'a':'\\'{{identity.entity.metadata}}'}", "without quotes"},
        {"{'a':{{identity.entity.id}", "unbalanced"},
        {"{'a':{{}}}", "not a parameter"},
        {"{'a':{{identity.entity.metadatax}}}", "not a parameter"},
        {"{'a':{{identity.entity.aliases.m1}}}", "not a parameter"},
        {"{'a':{{identity.groups.names.dev.id}}}", "not a parameter"},
        {"{'a':{{time.now.plus}}}", "not a parameter"},
        {"{'a':{{time.now.plus.}}}", "not a parameter"},
        {"{'a':{{time.now.plus.soon}}}", "not a parameter"},
        {"{'a':{{identity.entity.id}}{{identity.entity.id}}}", "template JSON"},
        {"[1]", "template JSON"},
        {"{'a':'\xff'}", "template JSON"},
        {"{'s\\u0075b':1}", "\"sub\" not allowed"},
        {"{'nonce':1}", "\"nonce\" not allowed"},
    };
    const struct policy_subject subjects[] = {ann(), {{0}}};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        for (size_t k = 0; k < ARRAY_LEN(subjects); k++) {
            struct json *claims = NULL;
            struct err e = {0};
            const int r = oidc_template_render(&arena, quoted(cases[i].template), &subjects[k],
                                               NOW_S, &claims, &e);
            if (r != ERR_MALFORMED || !strstr(e.msg, cases[i].words))
                fail_msg("%s gives %d, %s", cases[i].template, r, e.msg);
        }
}

static void sizes_are_limited(void **state)
{
    const struct policy_subject large = {.entity_name =
                                             arena_fmt(&arena, "%*s", OIDC_RENDERED_MAX, "")};
    struct slice many = SLICE_LIT("\"a\":1");
    struct json *claims = NULL;

    for (int i = 0; i < OIDC_TEMPLATE_CLAIMS_MAX; i++)
        many = arena_fmt(&arena, "%.*s,\"%d\":1", SLICE_ARG(many), i);
    const struct slice templates[] = {quoted("{'a':{{identity.entity.name}}}"),
                                      arena_fmt(&arena, "{%.*s}", SLICE_ARG(many)),
                                      arena_fmt(&arena, "{%*s}", OIDC_TEMPLATE_MAX, "")};
    for (size_t i = 0; i < ARRAY_LEN(templates); i++)
        assert_int_equal(oidc_template_render(&arena, templates[i], &large, NOW_S, &claims, NULL),
                         ERR_LIMIT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(parameters_give_values),
        cmocka_unit_test(a_template_is_refused_whoever_the_subject_is),
        cmocka_unit_test(sizes_are_limited),
    };

    arena_init(&arena, 16 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
