#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <regex.h>

#include "base/clock.h"
#include "vault/engine/db_template.h"

static struct arena arena;

static int make(const char *text, struct slice *ret, struct err *e)
{
    /* 2023-11-14 22:13:20.123 UTC, a Tuesday */
    const struct db_who who = {SLICE_LIT("token-Ann"), SLICE_LIT("read only"),
                               1700000000123 * NS_PER_MS};

    return db_template_name(&arena, slice_str(text), &who, ret, e);
}

static void names_are_made_as_upstream_makes_them(void **state)
{
    static const struct {
        const char *text, *name; /* an extended regular expression */
    } cases[] = {
        {"app-{{.RoleName}}-{{random 6}}", "app-read only-[0-9A-Za-z]{6}"},
        {"{{ printf \"v-%s-%s-%s-%s\" (.DisplayName | truncate 8) (.RoleName | truncate 8) "
         "(random 20) (unix_time) | truncate 63 }}",
         "v-token-An-read onl-[0-9A-Za-z]{20}-1700000000"},
        {"{{.DisplayName | uppercase}}{{lowercase .DisplayName}}", "TOKEN-ANNtoken-ann"},
        {"{{.RoleName | replace \" \" \"_\" | replace \"o\" \"\"}}", "read_nly"},
        {"{{.RoleName | truncate_sha256 9}}{{.RoleName | truncate_sha256 10}}",
         "read onlyread only"},
        {"{{\"0123456789\" | truncate_sha256 9}}", "015e2b0d3"},
        {"{{\"abc\" | sha256 | truncate 12}} {{base64 `a\\b`}}", "ba7816bf8f01 YVxi"},
        {"{{unix_time_millis}}", "1700000000123"},
        {"{{timestamp \"2006-01-02T15:04:05.000Z07:00\"}}", "2023-11-14T22:13:20\\.123Z"},
        {"{{timestamp \"Mon Monday Jan January _2 2 1 3PM 3pm 06\"}}",
         "Tue Tuesday Nov November 14 14 11 10PM 10pm 23"},
        {"{{uuid}}", "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"},
        {"a {{- /* all blanks go */ -}} b {{ print 1 \"x\" -}} c", "ab 1xc"},
        {"{{printf \"%d%%%v\" 7 unix_time}}", "7%1700000000"},
        {"{{\"a/b\\n\"}}}}", "a-b-}}"},
        {"{{printf \"%s%s\" (random 60) \"\xc3\xa9\xc3\xa9\"}}", "[0-9A-Za-z]{60}\xc3\xa9"},
        {"{{print 1 2}}{{uppercase \"\xc3\xa9\"}}", "12\xc3\xa9"},
        /* Go's blocks, variables, comparisons and verbs. */
        {"{{if eq .RoleName \"read only\"}}ro{{else}}rw{{end}}", "ro"},
        {"{{if and .DisplayName (gt (len .RoleName) 20)}}long{{else}}short{{end}}", "short"},
        {"{{$r := truncate 4 .RoleName}}{{range 2}}{{$r}}{{end}}", "readread"},
        {"{{with .DisplayName}}{{slice . 6}}{{end}}{{printf \"%03d%x\" 7 255}}", "Ann007ff"},
        {"{{random 010}}", "[0-9A-Za-z]{8}"},
        {"{{timestamp \"x_2006 Month 05.999\"}}", "x_2023 Month 20\\.123"},
        /* Numbers and spacing that Go refuses. */
        {"{{random 09}}", "[0-9A-Za-z]{9}"},
        {"{{.RoleName-}} x", "read onlyx"},
        {"{{/* a */ }}x{{/* b */-}} y {{-  /* c */}}", "xy"},
        {"{{truncate 4.RoleName}}{{print\"a\"1`b`.RoleName.DisplayName}}",
         "reada1bread onlytoken-Ann"},
        {"{{\"a\nb}}\"}}", "a-b}}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s;
        struct err e = {0};
        regex_t want;
        char pattern[200], name[200];
        if (make(cases[i].text, &s, &e) < 0)
            fail_msg("%s: %s", cases[i].text, e.msg);
        snprintf(pattern, sizeof pattern, "^%s$", cases[i].name);
        snprintf(name, sizeof name, "%.*s", (int)s.n, (const char *)s.p);
        assert_int_equal(regcomp(&want, pattern, REG_EXTENDED | REG_NOSUB), 0);
        if (regexec(&want, name, 0, NULL, 0) != 0)
            fail_msg("%s made '%s'", cases[i].text, name);
        regfree(&want);
    }
}

static void mistakes_are_told_with_their_place(void **state)
{
    static const struct {
        const char *text, *error;
    } cases[] = {
        {"a{{rand 6}}", "template: username_template:1:3: function \"rand\" not defined"},
        {"{{.Role}}", "1:2: executing \"username_template\" at <.Role>: can't evaluate field Role"},
        {"{{random}}", "wrong number of args for random: want 1 got 0"},
        {"{{random 1 2}}", "wrong number of args for random: want 1 got 2"},
        {"{{random \"6\"}}", "expected integer; found \"6\""},
        {"{{random 5000}}", "error calling random: expected a length from 0 to 4096"},
        {"{{truncate 0 .RoleName}}", "error calling truncate: expected a length above 0"},
        {"{{truncate_sha256 8 .RoleName}}", "expected a length above 8"},
        {"{{.RoleName 5}}", "RoleName has arguments but cannot be invoked as function"},
        {"{{.RoleName | .RoleName}}", "RoleName has arguments but cannot be invoked as function"},
        {"{{(.RoleName}}", "unclosed left paren"},
        {"{{.RoleName", "unclosed action"},
        {"{{\"a}}", "unterminated quoted string"},
        {"{{/* a }}", "unclosed comment"},
        {"{{}}", "missing value for command"},
        {"{{print \"\"}}", "expected a template that makes a name"},
        /* The limits. */
        {"{{random 4096 | base64}}", "error calling base64: the result is longer than 4096 bytes"},
        {"{{printf \"%5000d\" 1 | truncate 1}}", "the result is longer than 4096 bytes"},
        {"{{random 4096}}x", "the output grows past 4096 bytes"},
        {"x{{range 1000000000}}{{end}}", "still not done after 10000 steps"},
        {"x{{range 2000}}{{if eq 0 1 1 1 1 1 1 1 1 1}}{{end}}{{end}}", "after 10000 steps"},
        {"x{{range 2000}}{{$a := random 4096}}{{end}}", "needs more than 4 MiB of memory"},
        {"{{define \"a\"}}{{template \"a\"}}{{end}}{{template \"a\"}}",
         "maximum template depth (100)"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct slice s;
        struct err e = {0};
        assert_int_equal(make(cases[i].text, &s, &e), ERR_CONFIG);
        if (!strstr(e.msg, cases[i].error))
            fail_msg("%s: %s", cases[i].text, e.msg);
    }
}

static void templates_without_loops_may_use_all_their_bytes(void **state)
{
    static const char *const cases[][3] = {
        {"", "{{1}}", ""},
        {"{{print ", "1 ", "}}"},
        {"{{print ", "(1)", "}}"},
        {"{{random 4096", "|print", "}}"},
    };
    struct err e = {0};
    struct slice s;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        cleanup_buf struct buf text = {.max = 2 * DB_TEMPLATE_MAX};
        buf_append_str(&text, cases[i][0]);
        while (text.n + strlen(cases[i][1]) + strlen(cases[i][2]) <= DB_TEMPLATE_MAX)
            buf_append_str(&text, cases[i][1]);
        buf_append_str(&text, cases[i][2]);
        if (make(buf_cstr(&text), &s, &e) < 0)
            fail_msg("%s: %s", cases[i][1], e.msg);
        buf_append_str(&text, "too long");
        assert_int_equal(make(buf_cstr(&text), &s, &e), ERR_CONFIG);
        assert_string_equal(e.msg, "expected at most 4096 bytes");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_are_made_as_upstream_makes_them),
        cmocka_unit_test(mistakes_are_told_with_their_place),
        cmocka_unit_test(templates_without_loops_may_use_all_their_bytes),
    };

    arena_init(&arena, 8 << 20);
    int r = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    return r;
}
