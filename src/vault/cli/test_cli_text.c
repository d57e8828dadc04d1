#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "vault/cli/gotext.h"
#include "vault/cli/hcl_format.h"
#include "vault/cli/kv_path.h"
#include "vault/cli/output.h"
#include "vault/cli/table.h"

/* A context whose stdout and stderr can be read. */
struct screen {
    struct cli c;
    char *out, *err;
    size_t nout, nerr;
};

static void screen_init(struct screen *s)
{
    FILE *out = open_memstream(&s->out, &s->nout), *err = open_memstream(&s->err, &s->nerr);

    cli_init(&s->c, out, err);
}

static const char *shown(struct screen *s)
{
    fflush(s->c.out);
    return s->out;
}

static void screen_deinit(struct screen *s)
{
    fclose(s->c.out);
    fclose(s->c.err);
    cli_deinit(&s->c);
    free(s->out);
    free(s->err);
}

static struct json *parse(struct screen *s, const char *text)
{
    struct json *v;

    assert_int_equal(json_parse(&s->c.a, slice_str(text), &v, NULL), 0);
    return v;
}

static void only_fields_named_so_are_durations(void **state)
{
    static const char *const yes[] = {"ttl",      "max_ttl",        "period",    "rotation_period",
                                      "duration", "lease_duration", "lease_max", "ttl_max"};
    static const char *const no[] = {"ttls", "version", "max_lease", "attl", "periodic", ""};

    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        assert_true(go_is_duration(slice_str(yes[i])));
    for (size_t i = 0; i < ARRAY_LEN(no); i++)
        assert_false(go_is_duration(slice_str(no[i])));
}

static void values_print_as_go_prints_them(void **state)
{
    static const char *const cases[][2] = {
        {"null", "<nil>"},
        {"true", "true"},
        {"1e3", "1e3"},
        {"12345678901234567890123", "12345678901234567890123"},
        {"\"a b\"", "a b"},
        {"[]", "[]"},
        {"[1,\"x\",null]", "[1 x <nil>]"},
        {"{\"b\":1,\"a\":{\"c\":[false]}}", "map[a:map[c:[false]] b:1]"},
    };
    struct screen s;

    screen_init(&s);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(go_text(&s.c, parse(&s, cases[i][0])), cases[i][1]);
    assert_string_equal(go_quoted(&s.c, parse(&s, "[\"a\",\"b\\\"c\"]")), "[\"a\" \"b\\\"c\"]");
    assert_string_equal(go_quoted(&s.c, NULL), "[]");
    screen_deinit(&s);
}

static void times_print_as_go_prints_them(void **state)
{
    static const char *const cases[][2] = {
        {"2023-07-22T05:20:00Z", "2023-07-22 05:20:00 +0000 UTC"},
        {"2023-07-22T05:20:00.120000000Z", "2023-07-22 05:20:00.12 +0000 UTC"},
        {"2023-07-22T05:20:00.000Z", "2023-07-22 05:20:00 +0000 UTC"},
        {"2023-07-22T05:20:00.5+02:00", "2023-07-22 05:20:00.5 +0200 +0200"},
        {"soon", "soon"},
        {"", ""},
    };
    struct screen s;

    screen_init(&s);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(go_time(&s.c, slice_str(cases[i][0])), cases[i][1]);
    screen_deinit(&s);
}

static void paragraphs_break_evenly(void **state)
{
    struct screen s;

    screen_init(&s);
    assert_string_equal(go_wrap(&s.c, "short", 2), "  short");
    assert_string_equal(go_wrap(&s.c, "", 0), "");
    /* Filling the first line would leave the second almost empty. */
    char *a = cli_fmt(&s.c, "%050d", 0), *b = cli_fmt(&s.c, "%027d", 0);
    char *d = cli_fmt(&s.c, "%040d", 0);
    assert_string_equal(go_wrap(&s.c, cli_fmt(&s.c, "%s %s %s %s", a, b, d, d), 0),
                        cli_fmt(&s.c, "%s\n%s %s\n%s", a, b, d, d));
    screen_deinit(&s);
}

static void columns_are_as_wide_as_their_widest_cell(void **state)
{
    static const char *const header[] = {"Key", "Value", NULL};
    struct screen s;
    struct table t;

    screen_init(&s);
    table_init(&t, &s.c, header, 2);
    table_pair(&t, "lease_duration", "%d", 7);
    table_pair(&t, "é", "  trimmed ");
    table_pair(&t, "empty", "%s", "");
    table_print(&t);
    assert_string_equal(shown(&s), "Key               Value\n"
                                   "---               -----\n"
                                   "lease_duration    7\n"
                                   "é                 trimmed\n"
                                   "empty             n/a\n");
    screen_deinit(&s);
}

static void tables_of_2016_are_joined_by_tabs(void **state)
{
    static const char *const header[] = {"Key", "Value", NULL};
    struct screen s;
    struct table t;

    screen_init(&s);
    s.c.old = true;
    table_init(&t, &s.c, header, 2);
    table_pair(&t, "lease_id", "x");
    table_print(&t);
    assert_string_equal(shown(&s), "Key     \tValue\n---     \t-----\nlease_id\tx\n");
    screen_deinit(&s);
}

static void secrets_list_lease_token_and_data_in_upstreams_order(void **state)
{
    struct screen s;

    screen_init(&s);
    struct json *v = parse(&s, "{\"lease_id\":\"db/1\",\"lease_duration\":3600,\"renewable\":true,"
                               "\"data\":{\"username\":\"u\",\"a\":1},\"auth\":null}");
    assert_int_equal(output_secret(&s.c, secret_of(&s.c, v)), 0);
    assert_string_equal(shown(&s), "Key                Value\n"
                                   "---                -----\n"
                                   "lease_id           db/1\n"
                                   "lease_duration     1h\n"
                                   "lease_renewable    true\n"
                                   "a                  1\n"
                                   "username           u\n");
    screen_deinit(&s);
}

static void root_tokens_live_forever(void **state)
{
    struct screen s;

    screen_init(&s);
    struct json *v = parse(&s, "{\"data\":null,\"auth\":{\"client_token\":\"t\",\"accessor\":\"a\","
                               "\"policies\":[\"root\"],\"token_policies\":[\"root\"],"
                               "\"lease_duration\":0,\"renewable\":false}}");
    output_secret(&s.c, secret_of(&s.c, v));
    assert_non_null(strstr(shown(&s), "token_duration       ∞\n"));
    assert_non_null(strstr(shown(&s), "identity_policies    []\n"));
    screen_deinit(&s);
}

/* Prints the field of the answer; -1 when it is not there. */
static const char *field(struct screen *s, const char *answer, const char *name, int *ret)
{
    screen_init(s);
    *ret = output_field(&s->c, secret_of(&s->c, parse(s, answer)), name);
    return shown(s);
}

static void a_field_is_printed_raw(void **state)
{
    static const struct {
        const char *answer, *name, *text;
        int code;
    } cases[] = {
        {"{\"data\":{\"bar\":\"bacon\"}}", "bar", "bacon", 0},
        {"{\"data\":{\"n\":3600}}", "n", "3600", 0},
        {"{\"data\":{\"ttl\":3600}}", "ttl", "3600", 0},
        {"{\"data\":{\"a\":1},\"lease_id\":\"x\"}", "lease_id", "x", 0},
        {"{\"data\":{\"a\":1},\"lease_duration\":5}", "refresh_interval", "5", 0},
        {"{\"data\":{\"a\":1}}", "data", "map[a:1]", 0},
        {"{\"data\":{\"a\":1}}", "b", "", 1},
        {"{\"data\":{\"a\":null}}", "a", "", 1},
        {"{\"data\":null,\"auth\":{\"client_token\":\"t\"}}", "token", "t", 0},
        {"{\"data\":null,\"auth\":{\"policies\":[\"a\",\"b\"]}}", "policies", "[a b]", 0},
        {"{\"data\":null,\"wrap_info\":{\"token\":\"w\"}}", "wrapping_token", "w", 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct screen s;
        int code;
        assert_string_equal(field(&s, cases[i].answer, cases[i].name, &code), cases[i].text);
        assert_int_equal(code, cases[i].code);
        screen_deinit(&s);
    }
}

static void json_is_indented_and_escaped_as_go_does(void **state)
{
    struct screen s;

    screen_init(&s);
    struct slice text =
        output_json_text(&s.c, parse(&s, "{\"a\":[],\"b\":{},\"c\":[1,{\"d\":\"<&>\"}]}"));
    assert_string_equal((const char *)text.p, "{\n"
                                              "  \"a\": [],\n"
                                              "  \"b\": {},\n"
                                              "  \"c\": [\n"
                                              "    1,\n"
                                              "    {\n"
                                              "      \"d\": \"\\u003c\\u0026\\u003e\"\n"
                                              "    }\n"
                                              "  ]\n"
                                              "}");
    screen_deinit(&s);
}

static void yaml_quotes_what_would_read_as_something_else(void **state)
{
    struct screen s;
    struct slice text;

    screen_init(&s);
    assert_int_equal(output_yaml_text(&s.c,
                                      parse(&s, "{\"b\":\"true\",\"a\":\"12\",\"c\":[\"x\",2],"
                                                "\"d\":{},\"e\":\"l1\\nl2\\n\",\"f\":null,"
                                                "\"g\":\"2023-07-22T05:20:00Z\"}"),
                                      &text),
                     0);
    assert_string_equal((const char *)text.p, "a: \"12\"\n"
                                              "b: \"true\"\n"
                                              "c:\n"
                                              "- x\n"
                                              "- 2\n"
                                              "d: {}\n"
                                              "e: |\n"
                                              "  l1\n"
                                              "  l2\n"
                                              "f: null\n"
                                              "g: \"2023-07-22T05:20:00Z\"");
    screen_deinit(&s);
}

static void kv_paths_get_their_part_behind_the_mount(void **state)
{
    static const char *const cases[][3] = {
        {"secret/foo", "secret/", "secret/data/foo"},
        {"secret", "secret/", "secret/data"},
        {"secret/", "secret/", "secret/data"},
        {"a/b/c/d", "a/b/", "a/b/data/c/d"},
        {"b/c", "ns/b/", "b/data/c"},
        {"secrets/foo", "secrets/", "secrets/data/foo"},
    };
    struct screen s;

    screen_init(&s);
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_string_equal(kv_insert(&s.c, cases[i][0], cases[i][1], "data"), cases[i][2]);
    screen_deinit(&s);
}

static void policies_are_indented_and_keep_their_comments(void **state)
{
    static const char text[] = "# top\n\n\n\npath   \"a\"{\n# why\ncapabilities=[\"read\",\n"
                               "\"a=b\"]\n}\n";
    struct arena a;
    struct buf out;
    struct err e = {0};

    arena_init(&a, 1 << 20);
    buf_init(&out, 1 << 20);
    assert_int_equal(hcl_format(&a, slice_str(text), &out, &e), 0);
    assert_string_equal(buf_cstr(&out), "# top\n\npath   \"a\"{\n  # why\n"
                                        "  capabilities = [\"read\",\n    \"a=b\"]\n}\n");
    buf_clear(&out);
    assert_true(hcl_format(&a, SLICE_LIT("path \"a\" {"), &out, &e) < 0);
    buf_deinit(&out);
    arena_deinit(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_fields_named_so_are_durations),
        cmocka_unit_test(values_print_as_go_prints_them),
        cmocka_unit_test(times_print_as_go_prints_them),
        cmocka_unit_test(paragraphs_break_evenly),
        cmocka_unit_test(columns_are_as_wide_as_their_widest_cell),
        cmocka_unit_test(tables_of_2016_are_joined_by_tabs),
        cmocka_unit_test(secrets_list_lease_token_and_data_in_upstreams_order),
        cmocka_unit_test(root_tokens_live_forever),
        cmocka_unit_test(a_field_is_printed_raw),
        cmocka_unit_test(json_is_indented_and_escaped_as_go_does),
        cmocka_unit_test(yaml_quotes_what_would_read_as_something_else),
        cmocka_unit_test(kv_paths_get_their_part_behind_the_mount),
        cmocka_unit_test(policies_are_indented_and_keep_their_comments),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
