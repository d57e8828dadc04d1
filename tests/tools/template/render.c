/* Runs the templates of standard input, one JSON object a line, and writes what came of each: the
 * counterpart of render.go, with the same functions. tests/tools/test_template.py compares them. */
#include "base/file.h"
#include "base/gotext.h"
#include "template/gotime.h"
#include "wire/json/json.h"

#define INPUT_MAX  ((size_t)64 << 20)
#define OUTPUT_MAX ((size_t)1 << 20)
#define MEMORY_MAX ((size_t)64 << 20)

static const char *const pair_fields[] = {"Key", "Value", NULL};
static const struct value_type pair = {"main.KVPair", .fields = pair_fields};

static int call_split(struct template_call *c)
{
    struct slice s = c->args[0].s, sep = c->args[1].s;
    struct value_list *l = value_list_new(c->arena, "string", 1000);

    l->n = 0;
    for (;;) {
        const uint8_t *at = s.n && sep.n ? memmem(s.p, s.n, sep.p, sep.n) : NULL;
        size_t n = at ? (size_t)(at - s.p) : s.n;
        l->items[l->n++] = value_str(slice_of(s.p, n));
        if (!at)
            break;
        s = slice_skip(s, n + sep.n);
    }
    c->ret = value_of_list(l);
    return 0;
}

static int call_add(struct template_call *c)
{
    c->ret = value_int(c->args[0].i + c->args[1].i);
    return 0;
}

static int call_int64(struct template_call *c)
{
    c->ret = (struct value){.kind = VALUE_INT64, .i = c->args[0].i};
    return 0;
}

static int call_fail(struct template_call *c)
{
    return template_fail(c, ERR_CONFIG, "%v", c->args[0]);
}

static int call_echo(struct template_call *c)
{
    c->ret = value_boxed(c->args[0]);
    return 0;
}

static int call_count(struct template_call *c)
{
    c->ret = value_int((int64_t)c->n);
    return 0;
}

static int call_pairs(struct template_call *c)
{
    struct value_list *l = value_list_new(c->arena, pair.name, 2);

    for (int i = 0; i < 2; i++) {
        struct value_struct *s = arena_alloc(c->arena, sizeof *s);
        struct value *fields = arena_alloc(c->arena, 2 * sizeof *fields);
        fields[0] = value_cstr(i ? "/b" : "/a");
        fields[1] = value_cstr(i ? "two" : "one");
        *s = (struct value_struct){&pair, fields};
        l->items[i] = value_of_struct(s);
    }
    c->ret = value_of_list(l);
    return 0;
}

static int call_at(struct template_call *c)
{
    c->ret = value_time(c->arena, c->args[0].i, 123450000, 3600, "CET");
    return 0;
}

static const struct template_func funcs[] = {
    {"at", "int", call_at},
    {"split", "string,string", call_split},
    {"add", "int,int", call_add},
    {"int64", "int", call_int64},
    {"fail", "string", call_fail},
    {"echo", VALUE_ANY, call_echo},
    {"count", "string,...int", call_count},
    {"pairs", "", call_pairs},
    {NULL},
};
static const struct template_func *const tables[] = {funcs, NULL};

static int run(const struct json *in, struct arena *a, struct buf *out, struct err *e)
{
    struct template_conf conf = {.funcs = tables};
    struct value data = value_nil();
    struct template *t;
    struct slice missing = json_get_str(in, "missing");

    if (slice_eq_str(missing, "zero"))
        conf.missing = TEMPLATE_MISSING_ZERO;
    else if (slice_eq_str(missing, "error"))
        conf.missing = TEMPLATE_MISSING_ERROR;
    int r = template_parse("t", json_get_str(in, "text"), &conf, &t, e);
    if (r < 0)
        return r;
    if (json_get(in, "data"))
        value_from_json(a, json_get(in, "data"), &data);
    data.boxed = false;
    r = template_execute(t, &(struct template_run){.data = data, .arena = a, .out = out}, e);
    template_free(t);
    return r;
}

static void answer(struct slice line)
{
    struct arena a;
    struct buf out, text;
    struct err e = {0};
    struct json *in;
    struct json_writer w;

    arena_init(&a, MEMORY_MAX);
    buf_init(&out, OUTPUT_MAX);
    buf_init(&text, 8 * OUTPUT_MAX);
    if (json_parse(&a, line, &in, &e) == 0)
        run(in, &a, &out, &e);
    json_write_init(&w, &text, 0);
    json_write_object(&w);
    json_write_key(&w, SLICE_LIT("out"));
    json_write_str(&w, buf_slice(&out));
    json_write_key(&w, SLICE_LIT("err"));
    json_write_str(&w, slice_str(e.msg));
    json_write_object_end(&w);
    json_write_finish(&w);
    printf("%.*s\n", (int)text.n, (const char *)text.p);
    buf_deinit(&text);
    buf_deinit(&out);
    arena_deinit(&a);
}

int main(void)
{
    struct buf in;

    buf_init(&in, INPUT_MAX);
    if (file_read_fd(0, &in) < 0)
        return 1;
    for (struct slice rest = buf_slice(&in); rest.n;) {
        const uint8_t *end = memchr(rest.p, '\n', rest.n);
        size_t n = end ? (size_t)(end - rest.p) : rest.n;
        answer(slice_of(rest.p, n));
        rest = slice_skip(rest, end ? n + 1 : n);
    }
    buf_deinit(&in);
    return 0;
}
