/* Statements in MySQL's dialect. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "vault/core/request.h"
#include "vault/engine/mysql/mysql_sql.h"

static struct arena arena;

static const char *joined(const struct json *list)
{
    const char *all = "";

    json_each (item, list)
        all = (const char *)arena_fmt(&arena, "%s<%.*s>", all, SLICE_ARG(item->text)).p;
    return all;
}

static void statements_are_divided_and_filled(void **state)
{
    static const char *const cases[][3] = {
        {" A ;; B;\n", "n", "<A><B>"},
        {"A ';' \"\\\";\" `\\`; B 'it''s;'", "n", "<A ';' \"\\\";\" `\\`><B 'it''s;'>"},
        {"A # it's;\nB -- ;\nC/* ; */D--1; -- end", "n", "<A  B  C D--1>"},
        {"/*!50700 A */; /*M! B */; /* open", "n", "</*!50700 A */></*M! B */>"},
        {"A '{{name}}'@'%'; B `a\\_%`", "o';x", "<A 'o'';x'@'%'><B `a\\_%`>"},
        {"A `{{name}}`", "v-a", "<A `v-a`>"},
        {"A `{{name}}`", "a`b", "<A `a``b`>"},
        {"A `x{{name}}`", "a`b", NULL},
        {"A `it's` {{name}}", "a b", NULL},
        {"A `\\_` '{{name}}'", "a$b", "<A `\\_` 'a$b'>"},
        {"A '{{name}}'", "a\\", NULL},
        {"A", "a\\", "<A>"},
        {"SET @q = \"A '{{name}}'\"", "o'x", NULL},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct json *list = json_arr(&arena);
        const struct db_fill f = {.name = slice_str(cases[i][1])};
        assert_int_equal(mysql_sql_fill(&arena, slice_str(cases[i][0]), &f, list),
                         cases[i][2] ? 0 : ERR_INTERNAL);
        if (cases[i][2])
            assert_string_equal(joined(list), cases[i][2]);
    }
}

static void the_hosts_of_a_user_are_found(void **state)
{
    const struct json *stored = json_cstr(
        &arena, "CREATE USER '{{name}}'@'10.0.0.0/255.0.0.0', `{{username}}` @ localhost;"
                "GRANT ALL ON `{{name}}`.* TO '{{name}}'@\"localhost\", other@h, {{name}}");

    assert_string_equal(joined(mysql_sql_hosts(&arena, stored)),
                        "<%><10.0.0.0/255.0.0.0><localhost>");
    assert_string_equal(joined(mysql_sql_hosts(&arena, NULL)), "<%>");
    assert_string_equal(mysql_sql_account(&arena, SLICE_LIT("a`'\\"), SLICE_LIT("%")).p,
                        "`a``'\\`@`%`");
}

static void a_piece_of_a_password_is_noticed(void **state)
{
    assert_true(mysql_sql_quotes(SLICE_LIT("near '...cret'"), SLICE_LIT("a-secret")));
    assert_true(mysql_sql_quotes(SLICE_LIT("near 'ab'"), SLICE_LIT("ab")));
    assert_false(mysql_sql_quotes(SLICE_LIT("a second"), SLICE_LIT("a-secret")));
    assert_false(mysql_sql_quotes(SLICE_LIT("anything"), SLICE_EMPTY));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(statements_are_divided_and_filled),
        cmocka_unit_test(the_hosts_of_a_user_are_found),
        cmocka_unit_test(a_piece_of_a_password_is_noticed),
    };

    arena_init(&arena, 1 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
