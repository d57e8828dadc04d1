/* Data source names. tests/vault/test_database_mysql.py has the connections, with MariaDB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/clock.h"
#include "vault/core/request.h"
#include "vault/engine/mysql/mysql_dsn.h"

static struct arena arena;

static struct mysql_dsn parse(const char *text)
{
    struct mysql_dsn d;

    assert_int_equal(mysql_dsn_parse(&arena, slice_str(text), &d, NULL), 0);
    return d;
}

static void the_parts_are_found(void **state)
{
    static const char *const cases[][2] = {
        {"u:p@tcp(db.example.com:3307)/app", "u|p|db.example.com|3307|app"},
        {"u@/", "u||127.0.0.1|3306|"},
        {"u:p@tcp/", "u|p|127.0.0.1|3306|"},
        {"u:p@(h)/a%2Fb+c?", "u|p|h|3306|a/b+c"},
        {"u:p@tcp(:1)/", "u|p|127.0.0.1|1|"},
        {"u:p@tcp([::1]:1)/", "u|p|::1|1|"},
        {"u:p@tcp(fd00::1)/", "u|p|fd00::1|3306|"},
        {"u@azure:a:/@?(%)@tcp(h)/", "u@azure|a:/@?(%)|h|3306|"},
        {"u:p@unix(/run/a (1)/s)/d?x=@y", "u|p|/run/a (1)/s|-|d"},
        {"u:p@unix/", "u|p|/tmp/mysql.sock|-|"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        const struct mysql_dsn d = parse(cases[i][0]);
        assert_string_equal(arena_fmt(&arena, "%s|%s|%s|%s|%s", d.user, d.password,
                                      d.host ?: d.socket, d.port ?: "-", d.database)
                                .p,
                            cases[i][1]);
    }
}

static void parameters_are_settings_or_variables(void **state)
{
    struct mysql_dsn d = parse("u@/?parseTime=true&loc=Europe%2FBerlin&lone&allowAllFiles=0");

    assert_true(d.tls == MYSQL_TLS_OFF && d.native_passwords && !d.cleartext_passwords);
    assert_null(d.set_variables);
    d = parse(
        "u@/?tls=Skip-Verify&timeout=1.5s&sql_mode=%27A,+B%27&allowNativePasswords=false&a=1");
    assert_true(d.tls == MYSQL_TLS_SKIP_VERIFY && !d.native_passwords);
    assert_int_equal(d.connect_ns, 1500 * NS_PER_MS);
    assert_string_equal(d.set_variables, "SET sql_mode = 'A, B', a = 1");
    assert_int_equal(parse("u@/?tls=1").tls, MYSQL_TLS_VERIFY);
    assert_int_equal(parse("u@/?tls=preferred").tls, MYSQL_TLS_PREFERRED);
}

static void a_refusal_quotes_nothing(void **state)
{
    static const char *const cases[] = {"",
                                        "Hidden",
                                        "/Hidden",
                                        ":Hidden@/",
                                        "u:Hidden@tcp(h)",
                                        "u:Hid/Hidden@tcp(h)",
                                        "u:p@Hidden/x@tcp(h)",
                                        "mysql://u:Hidden@h:3306/d",
                                        "u:p@tcp(Hidden/",
                                        "u:p@tcp(/",
                                        "u:p@tcp([Hidden)/",
                                        "u:p@tcp(Hidden:)/",
                                        "u:p@tcp(Hidden,b)/",
                                        "u:p@/Hidden%",
                                        "u:p@/%00",
                                        "u:p@tcp(h)/?loc=Hidden/b",
                                        "u:p@/?tls=Hidden",
                                        "u:p@/?timeout=Hidden",
                                        "u:p@/?Hidden;=1",
                                        "u:p@/?allowAllFiles=true",
                                        "u:p@/?allowOldPasswords=1",
                                        "u:p@/?serverPubKey=Hidden"};

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct mysql_dsn d;
        struct err e = {0};
        assert_int_equal(mysql_dsn_parse(&arena, slice_str(cases[i]), &d, &e), ERR_CONFIG);
        assert_null(strstr(e.msg, "Hidden"));
    }
}

static void a_password_is_masked(void **state)
{
    static const char *const cases[][2] = {
        {"u:a:/@b@unix(/s)/d?x=@y", "u:*****@unix(/s)/d?x=@y"},
        {"{{username}}:{{ password }}@tcp(h:1)/", "{{username}}:{{ password }}@tcp(h:1)/"},
        {"u:{{password}}x@/", "u:*****@/"},
        {"u:password@/", "u:*****@/"},
        {"u@tcp(h:1)/", "u@tcp(h:1)/"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(mysql_dsn_mask(&arena, slice_str(cases[i][0])).p, cases[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_parts_are_found),
        cmocka_unit_test(parameters_are_settings_or_variables),
        cmocka_unit_test(a_refusal_quotes_nothing),
        cmocka_unit_test(a_password_is_masked),
    };

    arena_init(&arena, 1 << 20);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return failed;
}
