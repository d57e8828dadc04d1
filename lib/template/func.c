#include "template/func.h"

#include "base/json_write.h"
#include "template/format.h"
#include "template/gotime.h"
#include "wire/json/json_indent.h"

/* The most steps of a walk over a value. They take a few seconds, and suffice to sort the longest
 * list. */
#define WALK_STEPS_MAX 300000000
#define ZEROS          "00000000000000000000"

const char *func_text(struct template_call *c, size_t i)
{
    const struct slice text = c->args[i].s;

    if (text.n && memchr(text.p, 0, text.n)) {
        c->failure = template_fail(c, ERR_CONFIG, "argument %v has a NUL", template_count(i + 1));
        return NULL;
    }
    return arena_dup(c->arena, text.p, text.n);
}

struct slice func_print(struct template_call *c, struct value v)
{
    struct buf out;

    if (v.kind == VALUE_STR)
        return v.s.p ? v.s : SLICE_LIT("");
    if (c->failure)
        return SLICE_EMPTY;
    buf_init(&out, c->arena->max);
    int r = format_value(&out, v);
    if (r < 0)
        c->failure = template_fail(c, ERR_LIMIT, VALUE_TOO_LARGE);
    struct slice text = slice_of(arena_dup(c->arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return r < 0 ? SLICE_EMPTY : text;
}

int func_return_list(struct template_call *c, const char *of, const struct value *items, size_t n)
{
    struct value_list *l = value_list_new(c->arena, of, n);

    if (!l)
        return -ENOBUFS;
    if (n)
        memcpy(l->items, items, n * sizeof *items);
    c->ret = value_of_list(l);
    return 0;
}

/*
 * Walks.
 */

bool value_walk_enter(struct value_walk *w)
{
    w->failed = w->failed || w->depth == FORMAT_DEPTH_MAX || ++w->steps > WALK_STEPS_MAX;
    w->depth += !w->failed;
    return !w->failed;
}

void value_walk_leave(struct value_walk *w)
{
    assert(w->depth > 0);
    w->depth--;
}

int value_walk_check(const struct value_walk *w, struct template_call *c)
{
    return w->failed ? template_fail(c, ERR_LIMIT, VALUE_TOO_LARGE) : 0;
}

static void merge(struct value_walk *w, struct arena *a, struct value_map *into,
                  const struct value_map *from, bool overwrite)
{
    for (size_t i = 0; into != from && i < from->n && value_walk_enter(w); i++) {
        const struct value_member m = *value_map_at(from, i);
        const struct value *there = value_map_get(into, m.key);
        if (there && there->kind == VALUE_MAP && there->map->n && m.value.kind == VALUE_MAP)
            merge(w, a, there->map, m.value.map, overwrite);
        else if (overwrite || (m.value.kind != VALUE_NONE && (!there || !value_is_true(*there))))
            value_map_set(a, into, m.key, m.value);
        value_walk_leave(w);
    }
}

static int merge_arguments(struct template_call *c, bool overwrite)
{
    struct value_walk w = {0};

    c->ret = c->args[0];
    for (size_t i = 1; i < c->n; i++)
        merge(&w, c->arena, c->ret.map, c->args[i].map, overwrite);
    return arena_failed(c->arena) ? -ENOBUFS : value_walk_check(&w, c);
}

int func_merge(struct template_call *c)
{
    return merge_arguments(c, false);
}

int func_merge_overwrite(struct template_call *c)
{
    return merge_arguments(c, true);
}

/*
 * JSON.
 */

/* Writes a float as Go's encoding/json does: with an exponent only below 1e-6 and from 1e21 on. */
static void write_float(struct json_writer *w, double v)
{
    char room[FORMAT_FLOAT_MAX], digits[FORMAT_FLOAT_MAX], text[2 * FORMAT_FLOAT_MAX];
    const char *shortest = format_float(v, room), *e = strchr(shortest, 'e'),
               *sign = v < 0 ? "-" : "";
    const int exponent = e ? (int)strtol(e + 1, NULL, 10) : 0, whole = exponent + 1;
    int n = 0;

    for (const char *at = shortest; e && at < e; at++)
        if (*at != '.' && *at != '-')
            digits[n++] = *at;
    if (!e)
        snprintf(text, sizeof text, "%s", shortest);
    else if (exponent < -6 || exponent > 20)
        snprintf(text, sizeof text, "%.*se%+d", (int)(e - shortest), shortest, exponent);
    else if (exponent < 0)
        snprintf(text, sizeof text, "%s0.%.*s%.*s", sign, -whole, ZEROS, n, digits);
    else if (n <= whole)
        snprintf(text, sizeof text, "%s%.*s%.*s", sign, n, digits, whole - n, ZEROS);
    else
        snprintf(text, sizeof text, "%s%.*s.%.*s", sign, whole, digits, n - whole, digits + whole);
    json_write_raw(w, slice_str(text));
}

static void write_list(struct json_writer *w, const struct value_list *l)
{
    json_write_array(w);
    for (size_t i = 0; i < l->n && !w->failure; i++)
        value_write_json(w, l->items[i]);
    json_write_array_end(w);
}

static void write_map(struct json_writer *w, const struct value_map *m)
{
    json_write_object(w);
    for (size_t i = 0; i < m->n && !w->failure; i++) {
        json_write_key(w, value_map_at(m, i)->key);
        value_write_json(w, value_map_at(m, i)->value);
    }
    json_write_object_end(w);
}

static void write_struct(struct json_writer *w, const struct value_struct *s)
{
    cleanup_buf struct buf text = {.max = FORMAT_WIDTH_MAX};

    if (s->type->text) { /* A time or a version is written as a string. */
        (strcmp(s->type->name, "time.Time") == 0 ? gotime_write_rfc3339 : s->type->text)(s, &text);
        json_write_str(w, buf_slice(&text));
        return;
    }
    json_write_object(w);
    for (size_t i = 0; s->type->fields && s->type->fields[i] && !w->failure; i++) {
        json_write_key(w, slice_str(s->type->fields[i]));
        value_write_json(w, s->fields[i]);
    }
    json_write_object_end(w);
}

void value_write_json(struct json_writer *w, struct value v)
{
    switch (value_basic(v)) {
    case BASIC_BOOL:
        json_write_bool(w, v.truth);
        return;
    case BASIC_INT:
        json_write_i64(w, v.i);
        return;
    case BASIC_UINT:
        json_write_u64(w, v.u);
        return;
    case BASIC_FLOAT:
        write_float(w, v.f);
        return;
    case BASIC_STR:
        (v.is_number ? json_write_raw : json_write_str)(w, v.s);
        return;
    case BASIC_NONE:
        break;
    }
    if (v.kind == VALUE_LIST)
        write_list(w, v.list);
    else if (v.kind == VALUE_MAP)
        write_map(w, v.map);
    else if (v.kind == VALUE_STRUCT)
        write_struct(w, v.st);
    else
        json_write_null(w);
}

int value_json(struct template_call *c, struct value v, bool html, bool pretty)
{
    struct json_writer w;
    struct buf out, lines;

    if (value_is_too_large(v))
        return template_fail(c, ERR_LIMIT, VALUE_TOO_LARGE);
    buf_init(&out, c->arena->max);
    buf_init(&lines, c->arena->max);
    json_write_init(&w, &out, html ? JSON_HTML : 0);
    value_write_json(&w, v);
    int r = w.failure ? w.failure : json_write_finish(&w);
    if (r == 0 && pretty)
        r = json_indent(buf_slice(&out), "  ", &lines);
    if (r == ERR_LIMIT)
        template_fail(c, r, "more than %v lists and maps in each other",
                      template_count(JSON_DEPTH_MAX));
    if (pretty)
        buf_deinit(&out);
    int copied = template_return(c, pretty ? &lines : &out);
    return r < 0 ? r : copied;
}
