/* toTOML, laid out as BurntSushi/toml does it: values before tables, two blanks a level. */
#include <math.h>

#include "consul-template/funcs.h"
#include "template/format.h"

struct writer {
    struct buf out;
    int failure; /* the first */
    struct template_call *call;
};
/* The name of a table: its own, behind those that it lies in. */
struct name {
    const struct name *outer;
    struct slice key;
};

static void put(struct writer *w, struct slice text)
{
    w->failure = w->failure ?: buf_append_slice(&w->out, text);
}

static bool may_go_on(struct writer *w, int depth)
{
    if (depth > FORMAT_DEPTH_MAX && !w->failure)
        w->failure = template_fail(w->call, ERR_LIMIT, "more than %v lists and maps in each other",
                                   template_count(FORMAT_DEPTH_MAX));
    return !w->failure;
}

static void put_quoted(struct writer *w, struct slice s)
{
    static const char special[] = "\"\\\b\t\n\f\r", letters[] = "\"\\btnfr";

    put(w, SLICE_LIT("\""));
    for (size_t i = 0; i < s.n; i++) {
        const char *at = s.p[i] ? strchr(special, s.p[i]) : NULL;
        char text[8] = {(char)s.p[i]};
        if (at)
            snprintf(text, sizeof text, "\\%c", letters[at - special]);
        else if (s.p[i] < ' ' || s.p[i] == 0x7f)
            snprintf(text, sizeof text, "\\u%04x", s.p[i]);
        put(w, slice_str(text));
    }
    put(w, SLICE_LIT("\""));
}

static void put_name(struct writer *w, const struct name *name)
{
    static const char bare[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-";

    if (name->outer) {
        put_name(w, name->outer);
        put(w, SLICE_LIT("."));
    }
    if (name->key.n && !slice_trim(name->key, bare).n)
        put(w, name->key);
    else
        put_quoted(w, name->key);
}

/* Without an exponent, and with as few digits behind the point as read back the same. */
static void put_float(struct writer *w, double v)
{
    for (int digits = 1;; digits++) {
        cleanup_free char *text = xasprintf("%.*f", digits, v);
        if (!islessgreater(strtod(text, NULL), v)) {
            put(w, slice_str(text));
            return;
        }
    }
}

static void new_line(struct writer *w, int depth)
{
    if (w->out.n)
        put(w, SLICE_LIT("\n"));
    while (depth--)
        put(w, SLICE_LIT("  "));
}

/* A map, or a list of nothing but maps. */
static bool is_table(struct value v)
{
    for (size_t i = 0; v.kind == VALUE_LIST && i < v.list->n; i++)
        if (v.list->items[i].kind != VALUE_MAP)
            return false;
    return v.kind == VALUE_MAP || (v.kind == VALUE_LIST && v.list->n);
}

static void put_value(struct writer *w, struct value v, int depth);

static void put_pair(struct writer *w, const struct value_member *m, int depth)
{
    put_name(w, &(struct name){.key = m->key});
    put(w, SLICE_LIT(" = "));
    put_value(w, m->value, depth + 1);
}

static void put_inline(struct writer *w, struct value v, int depth)
{
    const bool list = v.kind == VALUE_LIST;

    put(w, slice_str(list ? "[" : "{"));
    for (size_t i = 0, n = 0; i < (list ? v.list->n : v.map->n); i++) {
        if (!list && value_map_at(v.map, i)->value.kind == VALUE_NONE)
            continue;
        put(w, slice_str(n++ ? ", " : ""));
        if (list)
            put_value(w, v.list->items[i], depth + 1);
        else
            put_pair(w, value_map_at(v.map, i), depth);
    }
    put(w, slice_str(list ? "]" : "}"));
}

static void put_value(struct writer *w, struct value v, int depth)
{
    if (!may_go_on(w, depth))
        return;
    v = value_numeric(v);
    if (v.kind == VALUE_STR)
        put_quoted(w, v.s);
    else if (v.kind == VALUE_LIST || v.kind == VALUE_MAP)
        put_inline(w, v, depth);
    else if (v.kind == VALUE_FLOAT)
        put_float(w, v.f);
    else if (value_basic(v) == BASIC_NONE)
        w->failure =
            template_fail(w->call, ERR_CONFIG, "expected maps, lists, texts, numbers and truths");
    else
        w->failure = format_value(&w->out, v);
}

static void put_members(struct writer *w, const struct name *of, const struct value_map *m,
                        int depth);

static void put_tables(struct writer *w, const struct name *name, struct value v, int depth)
{
    const bool list = v.kind == VALUE_LIST;

    for (size_t i = 0; i < (list ? v.list->n : 1) && may_go_on(w, depth); i++) {
        if (list || !depth)
            new_line(w, 0);
        new_line(w, depth);
        put(w, slice_str(list ? "[[" : "["));
        put_name(w, name);
        put(w, slice_str(list ? "]]" : "]"));
        put_members(w, name, list ? v.list->items[i].map : v.map, depth + 1);
    }
}

static void put_members(struct writer *w, const struct name *of, const struct value_map *m,
                        int depth)
{
    for (size_t i = 0; i < m->n; i++)
        if (value_map_at(m, i)->value.kind != VALUE_NONE && !is_table(value_map_at(m, i)->value)) {
            new_line(w, depth);
            put_pair(w, value_map_at(m, i), depth);
        }
    for (size_t i = 0; i < m->n; i++)
        if (is_table(value_map_at(m, i)->value))
            put_tables(w, &(struct name){of, value_map_at(m, i)->key}, value_map_at(m, i)->value,
                       depth);
}

static int call_to_toml(struct template_call *c)
{
    struct writer w = {.out = {.max = c->arena->max}, .call = c};

    if (value_is_too_large(c->args[0]))
        return template_fail(c, ERR_LIMIT, VALUE_TOO_LARGE);
    if (c->args[0].kind == VALUE_MAP)
        put_members(&w, NULL, c->args[0].map, 0);
    else
        put_value(&w, c->args[0], 0);
    int copied = template_return(c, &w.out);
    return w.failure ?: copied;
}

const struct template_func toml_funcs[] = {{"toTOML", VALUE_ANY, call_to_toml}, {NULL}};
