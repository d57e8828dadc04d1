/* The functions that Go gives to every template, but for comparisons (compare.c). */
#include "template/tree.h"

#include "base/goquote.h"
#include "base/percent.h"
#include "base/utf8.h"
#include "template/compare.h"
#include "template/format.h"

int template_return(struct template_call *c, struct buf *text)
{
    void *p = arena_dup(c->arena, text->p, text->n);

    c->ret = value_str(slice_of(p, text->n));
    buf_deinit(text);
    return p ? 0 : -ENOBUFS;
}

/* r is what printing the text has returned. */
static int return_printed(struct template_call *c, int r, struct buf *text)
{
    int copied = template_return(c, text);

    return r == ERR_LIMIT ? template_fail(c, r, VALUE_TOO_LARGE) : r < 0 ? r : copied;
}

static int call_print(struct template_call *c)
{
    struct buf text;

    buf_init(&text, c->arena->max);
    c->ret_from_args = true;
    int r = format_print(&text, c->args, c->n);
    return return_printed(c, r, &text);
}

static int call_println(struct template_call *c)
{
    struct buf text;

    buf_init(&text, c->arena->max);
    int r = format_println(&text, c->args, c->n);
    return return_printed(c, r, &text);
}

static int call_printf(struct template_call *c)
{
    struct buf text;

    buf_init(&text, c->arena->max);
    c->ret_from_args = true;
    int r = format_printf(&text, c->args[0].s, c->args + 1, c->n - 1);
    return return_printed(c, r, &text);
}

static int call_not(struct template_call *c)
{
    c->ret = value_bool(!value_is_true(c->args[0]));
    return 0;
}

/* Never called: the execution takes their arguments one by one. */
static int call_logic(struct template_call *c)
{
    assert(!"and, or");
    return 0;
}

static int call_call(struct template_call *c)
{
    if (c->args[0].kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "call of nil");
    return template_fail(c, ERR_CONFIG, "a value of type %T is no function", c->args[0]);
}

/*
 * Parts of what holds others.
 */

static int call_len(struct template_call *c)
{
    struct value v = value_unboxed(c->args[0]);

    if (v.kind == VALUE_STR)
        c->ret = value_int((int64_t)v.s.n);
    else if (v.kind == VALUE_LIST)
        c->ret = value_int((int64_t)v.list->n);
    else if (v.kind == VALUE_MAP)
        c->ret = value_int((int64_t)v.map->n);
    else if (v.kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "len of nil pointer");
    else
        return template_fail(c, ERR_CONFIG, "len of type %T", v);
    return 0;
}

/* The number that v is, from 0 to max. */
static int index_of(struct template_call *c, struct value v, size_t max, size_t *ret)
{
    v = value_numeric(v);
    enum value_basic basic = value_basic(v);

    if (v.kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "cannot index slice/array with nil");
    if (basic != BASIC_INT && basic != BASIC_UINT)
        return template_fail(c, ERR_CONFIG, "cannot index slice/array with type %T", v);
    if (v.i < 0 || (uint64_t)v.i > max)
        return template_fail(c, ERR_CONFIG, "index out of range: %v", v);
    *ret = (size_t)v.i;
    return 0;
}

static int index_map(struct template_call *c, const struct value_map *m, struct value key,
                     struct value *ret)
{
    static const struct value_list no_strings = {.of = "string"};

    if (key.kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "value is nil; should be of type string");
    if (key.kind != VALUE_STR)
        return template_fail(c, ERR_CONFIG, "value has type %T; should be string", key);
    const struct value *v = value_map_get(m, key.s);
    *ret = v ? *v : strcmp(m->of, "[]string") == 0 ? value_of_list(&no_strings) : value_zero(m->of);
    return 0;
}

static int index_one(struct template_call *c, struct value key, struct value *item)
{
    size_t n = item->kind == VALUE_LIST ? item->list->n : item->kind == VALUE_STR ? item->s.n : 0;
    size_t at;

    if (item->kind == VALUE_MAP)
        return index_map(c, item->map, key, item);
    if (item->kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "index of nil pointer");
    if (item->kind != VALUE_LIST && item->kind != VALUE_STR)
        return template_fail(c, ERR_CONFIG, "can't index item of type %T", *item);
    int r = index_of(c, key, n, &at);
    if (r < 0)
        return r;
    if (at == n)
        return template_fail(c, ERR_CONFIG, "index out of range: %v", key);
    *item = item->kind == VALUE_LIST ? item->list->items[at]
                                     : (struct value){.kind = VALUE_UINT8, .u = item->s.p[at]};
    return 0;
}

static int call_index(struct template_call *c)
{
    int r = 0;

    c->ret = c->args[0];
    if (c->ret.kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "index of untyped nil");
    for (size_t i = 1; i < c->n && r == 0; i++)
        r = index_one(c, c->args[i], &c->ret);
    return r;
}

static int slice_value(struct template_call *c, struct value v, size_t from, size_t to)
{
    struct value_list *l;

    if (v.kind == VALUE_STR) {
        c->ret = value_str(slice_of(v.s.p ? v.s.p + from : NULL, to - from));
        return 0;
    }
    l = value_list_new(c->arena, v.list->of, to - from);
    if (!l)
        return -ENOBUFS;
    l->name = v.list->name;
    if (l->n)
        memcpy(l->items, v.list->items + from, l->n * sizeof *l->items);
    c->ret = value_of_list(l);
    return 0;
}

static int call_slice(struct template_call *c)
{
    struct value v = value_unboxed(c->args[0]);

    if (v.kind == VALUE_NONE)
        return template_fail(c, ERR_CONFIG, "slice of untyped nil");
    if (c->n > 4)
        return template_fail(c, ERR_CONFIG, "too many slice indexes: %v", template_count(c->n - 1));
    if (v.kind != VALUE_STR && v.kind != VALUE_LIST)
        return template_fail(c, ERR_CONFIG, "can't slice item of type %T", v);
    if (v.kind == VALUE_STR && c->n == 4)
        return template_fail(c, ERR_CONFIG, "cannot 3-index slice a string");
    size_t n = v.kind == VALUE_STR ? v.s.n : v.list->n, at[3] = {0, n, n};
    for (size_t i = 1; i < c->n; i++) {
        int r = index_of(c, c->args[i], n, &at[i - 1]);
        if (r < 0)
            return r;
    }
    for (size_t i = 0; i < 2; i++)
        if (at[i] > at[i + 1]) /* then both are given */
            return template_fail(c, ERR_CONFIG, "invalid slice index: %v > %v", c->args[i + 1],
                                 c->args[i + 2]);
    return slice_value(c, v, at[0], at[1]);
}

/*
 * Text for other languages.
 */

/* Appends what stands for the first character of s, and returns its length, or negative. */
typedef int escape_fn(struct buf *out, struct slice s);

static int escape_html(struct buf *out, struct slice s)
{
    static const char *const names[256] = {[0] = "\xef\xbf\xbd", ['"'] = "&#34;", ['\''] = "&#39;",
                                           ['&'] = "&amp;",      ['<'] = "&lt;",  ['>'] = "&gt;"};
    const char *name = names[s.p[0]];
    int r = name ? buf_append_str(out, name) : buf_append_byte(out, s.p[0]);

    return r < 0 ? r : 1;
}

static int escape_js(struct buf *out, struct slice s)
{
    size_t n;
    uint32_t c = utf8_decode(s, &n);
    int r;

    if (c < 0x80 && strchr("\\'\"", (int)c) && c)
        r = buf_printf(out, "\\%c", (int)c);
    else if (c < ' ' || (c < 0x80 && strchr("<>&=", (int)c)))
        r = buf_printf(out, "\\u%04X", c);
    else if (c >= 0x80 && !go_printable(c))
        r = buf_printf(out, "\\u%04X", c);
    else
        r = c == UTF8_REPLACE && n == 1 ? buf_append_str(out, "\xef\xbf\xbd")
                                        : buf_append(out, s.p, n);
    return r < 0 ? r : (int)n;
}

static int escape_url(struct buf *out, struct slice s)
{
    int r = percent_encode_query(out, slice_of(s.p, 1));

    return r < 0 ? r : 1;
}

/* The arguments as one text, with what escape makes of its characters. */
static int escaped(struct template_call *c, escape_fn *escape)
{
    struct buf text, out;
    int r = 0;

    buf_init(&text, c->arena->max);
    buf_init(&out, c->arena->max);
    struct value *args = arena_alloc(c->arena, c->n * sizeof *args);
    if (!args)
        r = -ENOBUFS;
    for (size_t i = 0; i < c->n && r == 0; i++)
        args[i] = c->args[i].kind == VALUE_NONE ? value_cstr("<no value>") : c->args[i];
    if (r == 0)
        r = format_print(&text, args, c->n);
    for (struct slice s = buf_slice(&text); s.n && r >= 0;) {
        r = escape(&out, s);
        s = slice_skip(s, r < 0 ? 0 : (size_t)r);
    }
    buf_deinit(&text);
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

static int call_html(struct template_call *c)
{
    return escaped(c, escape_html);
}

static int call_js(struct template_call *c)
{
    return escaped(c, escape_js);
}

static int call_urlquery(struct template_call *c)
{
    return escaped(c, escape_url);
}

const struct template_func builtin_funcs[] = {
    {"and", "reflect.Value,...reflect.Value", call_logic},
    {"or", "reflect.Value,...reflect.Value", call_logic},
    {"not", "reflect.Value", call_not},
    {"eq", "reflect.Value,...reflect.Value", compare_eq},
    {"ne", "reflect.Value,reflect.Value", compare_ne},
    {"lt", "reflect.Value,reflect.Value", compare_lt},
    {"le", "reflect.Value,reflect.Value", compare_le},
    {"gt", "reflect.Value,reflect.Value", compare_gt},
    {"ge", "reflect.Value,reflect.Value", compare_ge},
    {"len", "reflect.Value", call_len},
    {"index", "reflect.Value,...reflect.Value", call_index},
    {"slice", "reflect.Value,...reflect.Value", call_slice},
    {"print", "..." VALUE_ANY, call_print},
    {"printf", "string,..." VALUE_ANY, call_printf},
    {"println", "..." VALUE_ANY, call_println},
    {"html", "..." VALUE_ANY, call_html},
    {"js", "..." VALUE_ANY, call_js},
    {"urlquery", "..." VALUE_ANY, call_urlquery},
    {"call", "reflect.Value,...reflect.Value", call_call},
    {NULL},
};
const struct template_func *const func_and = &builtin_funcs[0];
const struct template_func *const func_or = &builtin_funcs[1];
