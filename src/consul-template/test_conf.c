#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/clock.h"
#include "consul-template/conf.h"

static int take(struct conf *c, struct opt_set *set, const char *text, struct err *e)
{
    *c = (struct conf){0};
    *e = (struct err){0};
    arena_init(&c->arena, 1 << 20);
    opt_init(set, conf_rows, c, NULL);
    return conf_take(c, set, slice_str(text), e);
}

static void blocks_are_the_flags_of_their_names(void **state)
{
    struct opt_set set;
    struct conf c;
    struct err e;

    assert_int_equal(take(&c, &set,
                          "vault {\n address = \"a\"\n ssl { verify = false }\n"
                          " retry { attempts = 3 }\n}\nwait { min = \"1s\" max = \"2s\" }\n"
                          "exec { command = [\"a b\", \"c's\"]\n kill_timeout = \"4s\"\n"
                          " env { denylist = [\"X*\", \"Y\"] } }\nconsul { address = \"b\" }\n",
                          &e),
                     0);
    assert_string_equal(c.vault_addr, "a");
    assert_false(c.vault_verify);
    assert_int_equal(c.vault_attempts, 3);
    assert_string_equal(c.wait, "1s:2s");
    assert_string_equal(c.exec, "exec 'a b' 'c'\\''s'");
    assert_int_equal(c.exec_kill_timeout_ns, 4 * NS_PER_S);
    assert_string_equal(c.env.deny[1], "Y");
    conf_free(&c, &set);
}

static void a_template_says_what_is_made_of_what(void **state)
{
    struct opt_set set;
    struct conf c;
    struct err e;

    assert_int_equal(take(&c, &set,
                          "template {\n source = \"a\"\n destination = \"b\"\n perms = 0640\n"
                          " command_timeout = \"5s\"\n command = [\"one line\"]\n}\n"
                          "template {\n contents = \"x\"\n destination = \"c\"\n perms = \"0600\"\n"
                          " uid = 4294967294\n gid = -1\n}",
                          &e),
                     0);
    assert_int_equal(c.nitems, 2);
    assert_string_equal(c.items[0].source, "a");
    assert_string_equal(c.items[0].command, "one line");
    assert_int_equal(c.items[0].mode, 0640);
    assert_int_equal(c.items[0].timeout_ns, 5 * NS_PER_S);
    assert_true(slice_eq_str(c.items[1].contents, "x"));
    assert_int_equal(c.items[1].mode, 0600);
    assert_true(c.items[1].uid == 4294967294 && c.items[1].gid == -1);
    assert_true(c.items[1].make_dirs);
    conf_free(&c, &set);
}

static void what_is_wrong_is_told_with_its_line(void **state)
{
    static const char *const cases[][2] = {
        {"\nnope = 1", "line 2: there is no setting 'nope'"},
        {"vault {\n nope = 1\n}", "line 2: there is no setting 'vault-nope'"},
        {"template {\n nope = 1\n}", "line 2: template: there is no setting 'nope'"},
        {"template {\n source = \"a\"\n}", "line 1: template: destination is missing"},
        {"template {\n source = 1\n}", "line 2: source: expected a text"},
        {"template {\n backup = 1\n}", "line 2: backup: expected true or false"},
        {"template {\n perms = 99999\n}", "line 2: perms: expected a mode, as 0600"},
        {"template {\n uid = 4294967296\n}", "line 2: uid: expected a number from 0 to 4294967294"},
        {"template {\n uid = -4294967296\n}", "line 2: uid: expected a number from"},
        {"template {\n gid = \"4294967295\"\n}", "line 2: gid: expected a number from"},
        {"template {\n command_timeout = \"1\"\n}", "line 2: command_timeout: expected a duration"},
        {"template {\n user = \"no such\"\n source = \"a\"\n destination = \"b\"\n}",
         "there is no user 'no such'"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct opt_set set;
        struct conf c;
        struct err e;
        assert_true(take(&c, &set, cases[i][0], &e) < 0);
        if (!strstr(e.msg, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], e.msg);
        conf_free(&c, &set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_are_the_flags_of_their_names),
        cmocka_unit_test(a_template_says_what_is_made_of_what),
        cmocka_unit_test(what_is_wrong_is_told_with_its_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
