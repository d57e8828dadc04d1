#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define ARENA_OF_TEST_BYTES (64 << 20)
#include "base/arena_testing.h"
#include "base/clock.h"
#include "vault/engine/db_text.h"

static const char *shown(struct slice s)
{
    return s.p ? arena_dup(&arena, s.p, s.n) : "(none)";
}

static void placeholders_are_replaced_once(void **state)
{
    static const struct db_fill f = {SLICE_LIT("{{password}}"), SLICE_LIT("pw"), SLICE_LIT("then")};
    static const struct {
        const char *text, *filled;
    } cases[] = {
        {"CREATE ROLE \"{{name}}\" PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'",
         "CREATE ROLE \"{{password}}\" PASSWORD 'pw' VALID UNTIL 'then'"},
        {"{{username}}{{ password }}{{  expiration}}", "{{password}}pwthen"},
        {"{{unknown}} {{ }} {{}} {{", "{{unknown}} {{ }} {{}} {{"},
        {"{{{password}}}", "{pw}"},
        {"{{password}}}", "pw}"},
        {"{{password}", "{{password}"},
        {"{{pass{{password}}", "{{passpw"},
        {"{{Password}}", "{{Password}}"},
        {"", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s = db_fill_text(&arena, slice_str(cases[i].text), &f);
        if (strcmp(s.n ? shown(s) : "", cases[i].filled) != 0)
            fail_msg("%s: %s", cases[i].text, shown(s));
    }
}

static void a_value_stays_a_value_in_sql(void **state)
{
    static const struct {
        const char *text, *name, *filled; /* NULL: nothing to be run */
    } cases[] = {
        {"ALTER ROLE \"{{name}}\" X", "app", "ALTER ROLE \"app\" X"},
        {"ALTER ROLE \"{{name}}\" X", "app\" SUPERUSER; --",
         "ALTER ROLE \"app\"\" SUPERUSER; --\" X"},
        {"ALTER ROLE \"{{name}}\" X", "we\"ird o'neil", "ALTER ROLE \"we\"\"ird o'neil\" X"},
        {"SELECT f('{{name}}')", "o'neil\"", "SELECT f('o''neil\"')"},
        {"SELECT 'a' || '{{name}}'", "o'neil", "SELECT 'a' || 'o''neil'"},
        {"ALTER ROLE \"x_{{name}}\"", "app", "ALTER ROLE \"x_app\""},
        {"ALTER ROLE \"x_{{name}}\"", "a b-c", "ALTER ROLE \"x_a b-c\""},
        {"ALTER ROLE \"x_{{name}}\"", "a\"", NULL},
        {"ALTER ROLE {{name}} X", "app_1", "ALTER ROLE app_1 X"},
        {"ALTER ROLE {{name}} X", "app SUPERUSER", NULL},
        {"ALTER ROLE {{name}} X", "app--", NULL},
        {"ALTER ROLE {{name}} X", "app;", NULL},
        {"EXECUTE 'DROP ROLE \"{{name}}\"'", "a'b", NULL},
        {"-- don't\nDROP ROLE \"{{name}}\"", "a\"b", NULL},
        {"DO $$ DROP ROLE \"{{name}}\" $$", "a\"b", NULL},
        {"DO $$ DROP ROLE \"{{name}}\" $$", "a$$b", NULL},
        {"SELECT E'{{name}}'", "a\\", NULL},
        {"SELECT '{{name}}'", "a\\", "SELECT 'a\\'"},
        {"VALID UNTIL {{expiration}}", "x", "VALID UNTIL 2023-07-22 04:26:40+0000"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct db_fill f = {.name = slice_str(cases[i].name),
                            .expiration = SLICE_LIT("2023-07-22 04:26:40+0000")};
        struct slice s = db_fill_sql(&arena, slice_str(cases[i].text), &f);
        if (cases[i].filled ? strcmp(shown(s), cases[i].filled) != 0 : s.n != 0)
            fail_msg("%s with %s: %s", cases[i].text, cases[i].name, shown(s));
    }
}

/* Cut statements must not run: what is missing may be their WHERE. */
static void a_text_that_grows_too_long_is_nothing(void **state)
{
    static char value[600000];
    struct db_fill f = {.name = slice_of(memset(value, 'x', sizeof value), sizeof value)};

    assert_int_equal(db_fill_text(&arena, SLICE_LIT("a {{name}}"), &f).n, sizeof value + 2);
    assert_int_equal(db_fill_text(&arena, SLICE_LIT("a {{name}} {{name}} b"), &f).n, 0);
}

static void braces_without_end_cost_no_time(void **state)
{
    static char braces[900000];
    static const struct db_fill f;
    struct slice s = slice_of(memset(braces, '{', sizeof braces), sizeof braces);

    assert_true(slice_eq(db_fill_text(&arena, s, &f), s));
}

static void user_names_hold_nothing_sql_would_notice(void **state)
{
    static const struct {
        const char *display, *role, *name;
    } cases[] = {
        {"token", "readonly-long", "v-token-readonly-ABCDEFGHIJKLMNOPQRST-1690000000"},
        {"a'; DROP", "r\"x", "v-a---DROP-r-x-ABCDEFGHIJKLMNOPQRST-1690000000"},
        {"", "r", "v--r-ABCDEFGHIJKLMNOPQRST-1690000000"},
        {"\xc3\xa4\n\\", "r", "v------r-ABCDEFGHIJKLMNOPQRST-1690000000"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s = db_user_name(&arena, &(struct db_name_form){8, 8, DB_NAME_MAX},
                                      slice_str(cases[i].display), slice_str(cases[i].role),
                                      SLICE_LIT("ABCDEFGHIJKLMNOPQRST"), 1690000000);
        assert_string_equal(shown(s), cases[i].name);
        assert_uint_in_range(s.n, 1, DB_NAME_MAX);
    }
    assert_int_equal(db_user_name(&arena, &(struct db_name_form){8, 8, DB_NAME_MAX},
                                  SLICE_LIT("12345678"), SLICE_LIT("12345678"),
                                  SLICE_LIT("ABCDEFGHIJKLMNOPQRSTABCDEFGHIJKLMNOPQRST"), UINT64_MAX)
                         .n,
                     DB_NAME_MAX);
}

static void connection_texts_quote_user_and_password(void **state)
{
    static const struct {
        const char *url;
        bool raw;
        const char *filled;
    } cases[] = {
        {"postgresql://{{username}}:{{password}}@h/db", false,
         "postgresql://a%20b:p%40%27%5C%2Fw@h/db"},
        {"postgres://{{username}}:{{password}}@h/db", false,
         "postgres://a%20b:p%40%27%5C%2Fw@h/db"},
        {"host=h user={{username}} password={{password}}", false,
         "host=h user='a b' password='p@\\'\\\\/w'"},
        {"postgresql://{{username}}:{{password}}@h/db", true, "postgresql://a b:p@'\\/w@h/db"},
        {"host=h", false, "host=h"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(shown(db_conninfo(&arena, slice_str(cases[i].url), SLICE_LIT("a b"),
                                              SLICE_LIT("p@'\\/w"), cases[i].raw)),
                            cases[i].filled);
}

static void passwords_are_masked_wherever_they_stand(void **state)
{
    static const struct {
        const char *url, *masked;
    } cases[] = {
        {"postgresql://u:secret@h/db", "postgresql://u:*****@h/db"},
        {"postgresql://u:se:cr@et@h:5432/db", "postgresql://u:*****@h:5432/db"},
        {"postgresql://{{username}}:{{password}}@h/db",
         "postgresql://{{username}}:{{password}}@h/db"},
        {"postgresql://u:secret{{password}}@h/db", "postgresql://u:*****@h/db"},
        {"postgresql://u:{{a}}secret{{b}}@h/db", "postgresql://u:*****@h/db"},
        {"postgresql://u@h/db", "postgresql://u@h/db"},
        {"postgresql://h/db?user=u&password=secret&a=b",
         "postgresql://h/db?user=u&password=*****&a=b"},
        {"postgresql://u:secret@h/db?sslpassword=secret",
         "postgresql://u:*****@h/db?sslpassword=*****"},
        {"host=h user=u password=secret dbname=d", "host=h user=u password=***** dbname=d"},
        {"password = 'sec ret\\' x' host=h", "password = ***** host=h"},
        {"password='secret", "password=*****"},
        {"password=sec\\ ret host=h", "password=***** host=h"},
        {"sslpassword=secret password=\tsecret", "sslpassword=***** password=\t*****"},
        {"host=h password={{password}} user=u", "host=h password={{password}} user=u"},
        {"passwordpassword=secret", "passwordpassword=*****"},
        {"password=", "password="},
        {"passfile=/etc/pg host=h", "passfile=/etc/pg host=h"},
        {"", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s = db_mask_url(&arena, slice_str(cases[i].url));
        if (strcmp(s.n ? shown(s) : "", cases[i].masked) != 0)
            fail_msg("%s: %s", cases[i].url, shown(s));
    }
}

static void errors_that_quote_a_password_are_known(void **state)
{
    static const struct {
        const char *url, *said;
        bool quotes;
    } cases[] = {
        {"postgresql://localhost:S3cr/etPw@127.0.0.1:1/db",
         "invalid integer value \"S3cr\" for connection option \"port\"", true},
        {"postgresql://u:1234/x@h/db", "connection to server at \"u\", port 1234 failed", true},
        {"postgresql://u:a/etPw@h/db", "database \"etPw@h/db\" does not exist", true},
        {"postgresql://u:x@y@h/db", "could not translate host name \"y@h\" to address", true},
        {"postgresql://u:secret@h/db", "password authentication failed for user \"u\"", false},
        {"postgresql://u:password@h/db", "password authentication failed for user \"u\"", false},
        {"postgresql://u:secret@h:5432/db", "connection to \"h\", port 5432 failed", false},
        {"host=h password=x", "could not translate host name \"h\"", false},
        {"", "", false},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        if (db_quotes_password(slice_str(cases[i].url), slice_str(cases[i].said)) !=
            cases[i].quotes)
            fail_msg("%s: %s", cases[i].url, cases[i].said);
}

static void the_servers_time_is_utc(void **state)
{
    assert_string_equal(shown(db_time(&arena, 1690000000 * NS_PER_S + 999)),
                        "2023-07-22 04:26:40+0000");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(placeholders_are_replaced_once),
        cmocka_unit_test(a_value_stays_a_value_in_sql),
        cmocka_unit_test(a_text_that_grows_too_long_is_nothing),
        cmocka_unit_test(braces_without_end_cost_no_time),
        cmocka_unit_test(user_names_hold_nothing_sql_would_notice),
        cmocka_unit_test(connection_texts_quote_user_and_password),
        cmocka_unit_test(passwords_are_masked_wherever_they_stand),
        cmocka_unit_test(errors_that_quote_a_password_are_known),
        cmocka_unit_test(the_servers_time_is_utc),
    };

    return cmocka_run_group_tests(tests, setup_arena, teardown_arena);
}
