#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/util.h"
#include "cli/commands.h"

struct row {
    const char *name;
    bool hidden;
};
static const struct row pods[] = {{"run-prepared"}, {"run"}, {"stop"}, {"stage", true}, {NULL}};
static const struct row none[] = {{NULL}};
static const struct row keys[] = {{"kv get"}, {"kv metadata get"}, {"stop all"}, {NULL}};
static const struct row *const groups[] = {pods, none, keys, NULL};

static bool is_hidden(const void *row)
{
    return ((const struct row *)row)->hidden;
}
#define TABLE COMMANDS(groups, is_hidden)

static void words_find_their_rows(void **state)
{
    static const struct {
        const char *line;
        const struct row *whole, *shortened;
        int words;
        const char *parent;
    } cases[] = {
        {"run x", &pods[1], &pods[1], 1},
        {"ru"},
        {""},
        {"st", NULL, &pods[2], 1},
        {"stage", &pods[3], &pods[3], 1},
        {"stop all", &keys[2], &pods[2], 1},
        {"k m g x", NULL, &keys[1], 3},
        {"k m x", NULL, NULL, 2, "kv metadata"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_free char *line = xstrdup(cases[i].line);
        char *argv[4], *rest = line;
        struct slice parent;
        int argc = 0, words;
        while (rest)
            argv[argc++] = strsep(&rest, " ");
        assert_ptr_equal(commands_find(TABLE, argc, argv, &words), cases[i].whole);
        assert_ptr_equal(commands_find_short(TABLE, argc, argv, &words, &parent),
                         cases[i].shortened);
        assert_int_equal(words, cases[i].words);
        assert_true(slice_eq_str(parent, cases[i].parent));
    }
}

static void rows_follow_each_other_across_groups(void **state)
{
    assert_ptr_equal(commands_next(TABLE, NULL), pods);
    assert_ptr_equal(commands_next(TABLE, &pods[3]), keys);
    assert_null(commands_next(TABLE, &keys[2]));
}

static void a_typo_gets_a_word_of_its_place(void **state)
{
    cleanup_free char *near = commands_nearest(TABLE, SLICE_LIT("kv"), "metdata");

    assert_string_equal(near, "metadata");
    assert_null(commands_nearest(TABLE, SLICE_EMPTY, "metdata"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_find_their_rows),
        cmocka_unit_test(rows_follow_each_other_across_groups),
        cmocka_unit_test(a_typo_gets_a_word_of_its_place),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
