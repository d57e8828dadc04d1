#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "confd/resource.h"
#include "confd/view.h"

static char confdir[] = "/c", none[] = "", etcd[] = "etcd";
static const struct conf plain = {.confdir = confdir, .prefix = none, .backend = etcd};

static int parse(struct arena *a, const char *text, const struct conf *c, struct resource *ret,
                 struct err *e)
{
    *e = (struct err){0};
    return resource_parse(a, "x.toml", slice_str(text), c, ret, e);
}

static void a_resource_says_what_is_made_of_what(void **state)
{
    struct conf prefixed = plain, env = plain;
    struct resource r;
    struct arena a;
    struct err e;

    arena_init(&a, 1 << 20);
    assert_int_equal(
        parse(&a,
              "[template]\nSrc = 'a.tmpl'\ndest = '/etc/a'\nprefix = 'p/'\nkeys = ['x', '/y/']\n"
              "mode = '0640'\nuid = 3\nowner = 'root'\ncheck_cmd = 'true'\nreload_cmd = 'r'\n",
              &plain, &r, &e),
        0);
    assert_string_equal(r.src, "/c/templates/a.tmpl");
    assert_string_equal(r.dest, "/etc/a");
    assert_true(slice_eq_str(r.prefix, "/p/"));
    assert_true(slice_eq_str(r.wishes[0], "/p/x") && slice_eq_str(r.wishes[1], "/p/y"));
    assert_int_equal(r.mode, 0640);
    assert_int_equal(r.uid, 3);
    assert_int_equal(r.gid, getegid());
    prefixed.prefix = (char[]){"/other"};
    assert_int_equal(
        parse(&a, "[template]\nsrc='a'\ndest='b'\nprefix='p'\nkeys=['x']", &prefixed, &r, &e), 0);
    assert_true(slice_eq_str(r.wishes[0], "/other/x"));
    assert_int_equal(r.mode, MODE_KEEP);
    env.backend = (char[]){"env"};
    assert_int_equal(parse(&a, "[template]\nsrc='a'\ndest='b'\nkeys=['My_Key']", &env, &r, &e), 0);
    assert_true(slice_eq_str(r.wishes[0], "/my/key"));
    arena_deinit(&a);
}

static void what_is_wrong_is_told_with_its_line(void **state)
{
    static const struct {
        const char *more, *want;
    } cases[] = {
        {"keys = 'x'", "line 4: keys: expected a list"},
        {"mode = 644", "line 4: mode: expected a string such as \"0644\""},
        {"mode = '99999'", "line 4: mode '99999': expected a number such as \"0644\""},
        {"uid = 'root'", "line 4: uid: expected a number; names stand in owner"},
        {"uid = -5", "line 4: no number of a user"},
        {"reload_cmd = \"rm /a\\u0000.old\"", "line 4: reload_cmd: expected a string without NUL"},
        {"keys = [\"/a\\u0000/b\"]", "line 4: keys: expected a string without NUL"},
        {"keys = [1]", "line 4: keys: expected strings"},
        {"src = 'b'", "line 4, column 5: 'src' is given twice"},
    };
    struct resource r;
    struct arena a;
    struct err e;

    arena_init(&a, 1 << 20);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char text[200];
        snprintf(text, sizeof text, "[template]\nsrc = 'a'\ndest = 'b'\n%s\n", cases[i].more);
        assert_int_not_equal(parse(&a, text, &plain, &r, &e), 0);
        assert_string_equal(e.msg, cases[i].want);
    }
    assert_int_equal(parse(&a, "[template]\ndest = 'x'", &plain, &r, &e), ERR_CONFIG);
    assert_string_equal(e.msg, "empty src template");
    arena_deinit(&a);
}

static void a_view_has_the_wanted_keys_without_their_prefix(void **state)
{
    static const char *const names[] = {"/p/a", "/p/a/x", "/p/ab", "/p/b//c", "/q/a"};
    const struct slice wishes[] = {SLICE_LIT("/p/b"), SLICE_LIT("/p/a"), SLICE_LIT("/p/a/x")};
    struct keys all = {0};
    struct view v;
    struct arena a;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        keys_put(&all, slice_str(names[i]), slice_str(names[i]), 1, 1);
    arena_init(&a, 1 << 20);
    assert_int_equal(view_make(&a, &all, wishes, 3, SLICE_LIT("/p"), false, &v), 0);
    assert_int_equal(v.n, 3);
    assert_true(slice_eq_str(v.pairs[0].key, "/a") && slice_eq_str(v.pairs[1].key, "/a/x"));
    assert_true(slice_eq_str(view_get(&v, SLICE_LIT("/b/c"))->value, "/p/b//c"));
    assert_int_equal(view_make(&a, &all, wishes + 1, 1, SLICE_LIT("/"), true, &v), 0);
    assert_int_equal(v.n, 3); /* /p/ab begins so, too */
    assert_non_null(view_get(&v, SLICE_LIT("/p/ab")));
    arena_deinit(&a);
    keys_deinit(&all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_resource_says_what_is_made_of_what),
        cmocka_unit_test(what_is_wrong_is_told_with_its_line),
        cmocka_unit_test(a_view_has_the_wanted_keys_without_their_prefix),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
