/* What the tables of functions share. */
#include "consul-template/funcs.h"

#include "base/json_write.h"
#include "template/format.h"
#include "wire/json/json_indent.h"

#define WHOLE_MAX 9007199254740992.0 /* 2^53: up to there every double is what was written */

struct use *run_use(struct run *run, const uint64_t *version)
{
    struct uses *u = run->uses;

    for (size_t i = 0; i < u->n; i++)
        if (u->all[i].version == version) {
            u->all[i].earlier = false;
            return &u->all[i];
        }
    if (u->n == u->cap) {
        u->cap = MAX(2 * u->cap, 8u);
        u->all = xrealloc(u->all, u->cap * sizeof *u->all);
    }
    u->all[u->n] = (struct use){version, *version};
    return &u->all[u->n++];
}

const char *run_text(struct template_call *c, size_t i)
{
    return arena_dup(c->arena, c->args[i].s.p, c->args[i].s.n);
}

struct slice run_print(struct template_call *c, struct value v)
{
    struct buf out;

    if (v.kind == VALUE_STR)
        return v.s.p ? v.s : SLICE_LIT("");
    buf_init(&out, c->arena->max);
    int r = format_value(&out, v);
    struct slice text = slice_of(arena_dup(c->arena, out.p, out.n), out.n);
    buf_deinit(&out);
    return r < 0 ? SLICE_EMPTY : text;
}

int run_fail_on_file(struct template_call *c, int code, struct value path)
{
    return template_fail(c, code, "%v: %v", path, template_words(err_text(code)));
}

int run_return_list(struct template_call *c, const char *of, const struct value *items, size_t n)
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
 * JSON.
 */

static void write_float(struct json_writer *w, double v)
{
    char text[FORMAT_FLOAT_MAX];

    if (v > -WHOLE_MAX && v < WHOLE_MAX && !(v < (double)(int64_t)v) && !(v > (double)(int64_t)v))
        json_write_i64(w, (int64_t)v);
    else
        json_write_raw(w, slice_str(format_float(v, text)));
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
        json_write_key(w, m->members[i].key);
        value_write_json(w, m->members[i].value);
    }
    json_write_object_end(w);
}

static void write_struct(struct json_writer *w, const struct value_struct *s)
{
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
