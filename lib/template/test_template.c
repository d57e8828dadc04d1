#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "template/template.h"
#include "wire/json/json.h"

#define MEMORY_MAX ((size_t)8 << 20)
#define OUTPUT_MAX 10000

static const char data_text[] =
    "{\"name\":\"web\",\"n\":3,\"big\":1000000,\"tiny\":0.00001,\"none\":null,\"text\":\"<a> & b\","
    "\"names\":[\"x\",\"y\",\"z\"],\"map\":{\"b\":2,\"a\":{\"deep\":\"down\"}},"
    "\"servers\":[{\"host\":\"h1\",\"port\":80},{\"host\":\"h2\",\"port\":8080}]}";

/* "A.B", of a type that prints itself and has a method. */
static int pair_text(const struct value_struct *s, struct buf *out)
{
    return buf_printf(out, "%.*s.%.*s", (int)s->fields[0].s.n, (const char *)s->fields[0].s.p,
                      (int)s->fields[1].s.n, (const char *)s->fields[1].s.p);
}

static int call_joined(struct template_call *c)
{
    struct buf text;

    buf_init(&text, 100);
    buf_append_slice(&text, c->self->fields[0].s);
    buf_append_slice(&text, c->args[0].s);
    buf_append_slice(&text, c->self->fields[1].s);
    return template_return(c, &text);
}

static int call_pair(struct template_call *c)
{
    static const char *const fields[] = {"A", "B", NULL};
    static const struct template_func methods[] = {{"Joined", "string", call_joined}, {NULL}};
    static const struct value_type type = {"test.Pair", fields, methods, pair_text};
    static struct value values[2];
    static const struct value_struct pair = {&type, values};

    values[0] = c->args[0];
    values[1] = c->args[1];
    c->ret = value_of_struct(&pair);
    return 0;
}

static int call_add(struct template_call *c)
{
    c->ret = value_int(c->args[0].i + c->args[1].i);
    return 0;
}

static int call_ctx(struct template_call *c)
{
    c->ret = value_cstr(c->ctx);
    return 0;
}

static int call_fail(struct template_call *c)
{
    return template_fail(c, -ENOENT, "no such thing");
}

static const struct template_func funcs[] = {{"pair", "string,string", call_pair},
                                             {"add", "int,int", call_add},
                                             {"ctx", "", call_ctx},
                                             {"fail", "", call_fail},
                                             {NULL}};
static const struct template_func *const tables[] = {funcs, NULL};

struct outcome {
    int r;
    struct err e;
    char out[OUTPUT_MAX + 1];
};

static void render(const char *text, const struct template_conf *conf, uint64_t steps_max,
                   struct outcome *ret)
{
    struct template_conf with = *conf;
    struct template *t = NULL;
    struct value data;
    struct json *j;
    struct arena a;
    struct buf out;

    memset(ret, 0, sizeof *ret);
    with.funcs = tables;
    arena_init(&a, MEMORY_MAX);
    buf_init(&out, OUTPUT_MAX);
    assert_int_equal(json_parse(&a, slice_str(data_text), &j, NULL), 0);
    assert_int_equal(value_from_json(&a, j, &data), 0);
    ret->r = template_parse("t", slice_str(text), &with, &t, &ret->e);
    if (ret->r == 0)
        ret->r = template_execute(t,
                                  &(struct template_run){.data = data,
                                                         .ctx = (char[]){"mine"},
                                                         .arena = &a,
                                                         .out = &out,
                                                         .steps_max = steps_max},
                                  &ret->e);
    if (out.n)
        memcpy(ret->out, out.p, out.n);
    template_free(t);
    arena_deinit(&a);
    buf_deinit(&out);
}

static void texts_become_what_go_makes_of_them(void **state)
{
    static const struct {
        const char *text, *want;
    } cases[] = {
        {"plain", "plain"},
        {"{{.name}} {{.n}} {{.big}} {{.tiny}}", "web 3 1e+06 1e-05"},
        {"{{.none}}{{.missing}}{{print .none}}", "<no value><no value><nil>"},
        {"{{.map}}{{.names}}", "map[a:map[deep:down] b:2][x y z]"},
        {"a  {{- 1 -}}  b {{/* not\nseen */ -}} c", "a1b c"},
        {"{{range $i, $s := .servers}}{{if $i}},{{end}}{{$s.host}}:{{$s.port}}{{end}}",
         "h1:80,h2:8080"},
        {"{{range .missing}}x{{else}}y{{end}}", "y"},
        {"{{range .names}}{{if eq . \"y\"}}{{continue}}{{end}}{{.}}{{end}}", "xz"},
        {"{{range .names}}{{if eq . \"y\"}}{{break}}{{end}}{{.}}{{end}}", "x"},
        {"{{range 3}}{{.}}{{end}}", "012"},
        {"{{$x := 1}}{{if true}}{{$x = 2}}{{$x := 3}}{{end}}{{$x}}", "2"},
        {"{{with .map}}{{.a.deep}}{{$.name}}{{else}}no{{end}}", "downweb"},
        {"{{define \"x\"}}<{{.}}>{{end}}{{template \"x\" .name}}{{block \"y\" 1}}{{.}}{{end}}",
         "<web>1"},
        {"{{.names | len | printf \"%03d\"}}{{index .names 1}}{{index .map \"a\" \"deep\"}}",
         "003ydown"},
        {"{{.text | html}} {{js .text}} {{urlquery .text}}",
         "&lt;a&gt; &amp; b \\u003Ca\\u003E \\u0026 b %3Ca%3E+%26+b"},
        {"{{and 1 0}}{{or 0 2}}{{or 1 fail}}{{not 0}}", "021true"},
        {"{{eq .n 3.0}}{{eq 1 2 1}}{{lt 1 2}}{{ge \"a\" \"b\"}}", "truetruetruefalse"},
        {"{{print \"a\" 1 2 \"b\" 3}}", "a1 2b3"},
        {"{{pair \"a\" \"b\"}} {{(pair \"a\" \"b\").A}} {{(pair \"a\" \"b\").Joined \"-\"}}",
         "a.b a a-b"},
        {"{{printf \"%T %+v\" (pair \"a\" \"b\") 1}}", "test.Pair 1"},
        {"{{ctx}}", "mine"},
    };
    struct outcome o;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        render(cases[i].text, &(struct template_conf){0}, 0, &o);
        assert_string_equal(o.e.msg, "");
        assert_int_equal(o.r, 0);
        assert_string_equal(o.out, cases[i].want);
    }
}

static void errors_name_their_place(void **state)
{
    static const struct {
        const char *text, *want;
        int code;
    } cases[] = {
        {"a\n  {{nope 1}}", "template: t:2:4: function \"nope\" not defined", ERR_CONFIG},
        {"{{$x}}", "template: t:1:2: undefined variable \"$x\"", ERR_CONFIG},
        {"{{if true}}", "template: t:1:11: unexpected EOF", ERR_CONFIG},
        {"{{end}}", "template: t:1:5: unexpected {{end}}", ERR_CONFIG},
        {"{{if}}{{end}}", "template: t:1:4: missing value for if", ERR_CONFIG},
        {"{{\"a}}", "template: t:1:2: unterminated quoted string", ERR_CONFIG},
        {"{{.a\n.b", "template: t:2:2: unclosed action started at t:1", ERR_CONFIG},
        {"x\n{{add 1 .name}}",
         "template: t:2:8: executing \"t\" at <.name>: wrong type for value; expected int; got "
         "string",
         ERR_CONFIG},
        {"{{range .name}}{{end}}",
         "template: t:1:8: executing \"t\" at <.name>: range can't iterate over [redacted string]",
         ERR_CONFIG},
        {"{{define \"d\"}}{{template \"no\"}}{{end}}{{template \"d\"}}",
         "template: t:1:25: executing \"d\" at <{{template \"no\"}}>: template \"no\" not defined",
         ERR_CONFIG},
        {"{{index .names 9}}",
         "template: t:1:2: executing \"t\" at <index .names 9>: error calling index: index out of "
         "range: 9",
         ERR_CONFIG},
        {"{{.map.b.c}}",
         "template: t:1:6: executing \"t\" at <.map.b.c>: can't evaluate field c in type interface "
         "{}",
         ERR_CONFIG},
        {"{{fail}}",
         "template: t:1:2: executing \"t\" at <fail>: error calling fail: no such thing", -ENOENT},
    };
    struct outcome o;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        render(cases[i].text, &(struct template_conf){0}, 0, &o);
        assert_string_equal(o.e.msg, cases[i].want);
        assert_int_equal(o.r, cases[i].code);
    }
}

static void delimiters_and_missing_keys_are_settings(void **state)
{
    struct outcome o;

    render("{{x}} << .name >>", &(struct template_conf){.left = "<<", .right = ">>"}, 0, &o);
    assert_string_equal(o.out, "{{x}} web");
    render("{{.x}}{{.map.x}}", &(struct template_conf){.missing = TEMPLATE_MISSING_ZERO}, 0, &o);
    assert_string_equal(o.out, "<no value><no value>");
    render("{{.x}}", &(struct template_conf){.missing = TEMPLATE_MISSING_ERROR}, 0, &o);
    assert_string_equal(o.e.msg,
                        "template: t:1:2: executing \"t\" at <.x>: map has no entry for key \"x\"");
}

/* Fills out with n times a piece between two ends. */
static char *repeated(const char *first, const char *piece, size_t n, const char *last)
{
    struct buf b;

    buf_init(&b, 1 << 20);
    buf_append_str(&b, first);
    for (size_t i = 0; i < n; i++)
        buf_append_str(&b, piece);
    buf_append_str(&b, last);
    char *text = xstrdup(buf_cstr(&b));
    buf_deinit(&b);
    return text;
}

static void what_never_ends_is_ended(void **state)
{
    static const struct {
        const char *text, *words;
    } cases[] = {
        {"{{define \"x\"}}{{template \"x\"}}{{end}}{{template \"x\"}}",
         "exceeded maximum template depth"},
        {"{{range 1000000000}}{{end}}", "still not done after 5000 steps"},
        {"{{range 4000}}abcdef{{end}}", "the output grows past 10000 bytes"},
        {"{{printf \"%1000000d\" 1 | len}}{{range 1000}}{{$x := printf \"%100000d\" 1}}{{end}}",
         "needs more than 8 MiB of memory"},
    };
    struct outcome o;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        render(cases[i].text, &(struct template_conf){0}, 5000, &o);
        assert_int_equal(o.r, ERR_LIMIT);
        assert_non_null(strstr(o.e.msg, cases[i].words));
    }
}

static void depth_is_bounded_while_parsing(void **state)
{
    static const struct {
        const char *first, *piece, *last;
        size_t fits;
    } cases[] = {{"{{", "(", "1", TEMPLATE_NEST_MAX},
                 {"", "{{if true}}", "", TEMPLATE_NEST_MAX},
                 {"{{if false}}", "{{else if false}}", "{{end}}", TEMPLATE_NEST_MAX - 1}};
    struct outcome o;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char *text = repeated(cases[i].first, cases[i].piece, cases[i].fits, cases[i].last);
        render(text, &(struct template_conf){0}, 0, &o);
        assert_null(strstr(o.e.msg, "deep"));
        free(text);
        text = repeated(cases[i].first, cases[i].piece, cases[i].fits + 1, cases[i].last);
        render(text, &(struct template_conf){0}, 0, &o);
        assert_non_null(strstr(o.e.msg, "deep"));
        free(text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(texts_become_what_go_makes_of_them),
        cmocka_unit_test(errors_name_their_place),
        cmocka_unit_test(delimiters_and_missing_keys_are_settings),
        cmocka_unit_test(what_never_ends_is_ended),
        cmocka_unit_test(depth_is_bounded_while_parsing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
