#include "template/template.h"
#include "wire/json/json.h"

#define MEMORY_MAX ((size_t)16 << 20)
#define OUTPUT_MAX 100000
#define STEPS_MAX  20000

static int call_any(struct template_call *c)
{
    c->ret = c->n ? value_boxed(c->args[c->n - 1]) : value_none();
    return 0;
}

/* Whatever is given as a template is refused with words, or runs to an end within its bounds. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct template_func funcs[] = {
        {"f", "..." VALUE_ANY, call_any}, {"s", "string,[]string", call_any}, {NULL}};
    static const struct template_func *const tables[] = {funcs, NULL};
    static const char text[] =
        "{\"a\":1,\"b\":[1,\"x\",null,{\"c\":-1.5}],\"c\":{\"d\":{}},\"e\":true}";
    const struct template_conf conf = {.funcs = tables};
    struct template *t;
    struct err e = {0};
    struct arena a;
    struct buf out;
    struct json *j;
    struct value v;

    if (template_parse("fuzz", slice_of(data, size), &conf, &t, &e) < 0) {
        if (!e.msg[0])
            abort();
        return 0;
    }
    arena_init(&a, MEMORY_MAX);
    buf_init(&out, OUTPUT_MAX);
    if (json_parse(&a, slice_str(text), &j, &e) < 0 || value_from_json(&a, j, &v) < 0)
        abort();
    const struct template_run run = {.data = v, .arena = &a, .out = &out, .steps_max = STEPS_MAX};
    int r = template_execute(t, &run, &e);
    if (r > 0 || (r < 0 && !e.msg[0]))
        abort();
    template_free(t);
    arena_deinit(&a);
    buf_deinit(&out);
    return 0;
}
