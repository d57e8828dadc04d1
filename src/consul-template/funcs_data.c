/* Lists and maps, and what is kept between calls. */
#include "consul-template/funcs.h"
#include "template/yaml_value.h"

#define LOOP_MAX 10000000 /* numbers of one loop: a template that wants more has them wrong */

static int no_room(const void *p)
{
    return p ? 0 : -ENOBUFS;
}

/*
 * Looking for things.
 */

static bool same(struct value a, struct value b)
{
    const enum value_basic x = value_basic(a);

    if (x != value_basic(b))
        return false;
    return x == BASIC_INT     ? a.i == b.i
           : x == BASIC_FLOAT ? !(a.f < b.f) && !(a.f > b.f)
           : x == BASIC_STR   ? slice_eq(a.s, b.s)
                              : false;
}

static bool is_in(struct value l, struct value v)
{
    if (l.kind == VALUE_STR)
        return v.kind == VALUE_STR && (!v.s.n || (l.s.n && memmem(l.s.p, l.s.n, v.s.p, v.s.n)));
    for (size_t i = 0; l.kind == VALUE_LIST && i < l.list->n; i++)
        if (same(l.list->items[i], v))
            return true;
    return false;
}

static int call_in(struct template_call *c)
{
    c->ret = value_bool(is_in(c->args[0], c->args[1]));
    return 0;
}

static int call_contains(struct template_call *c)
{
    c->ret = value_bool(is_in(c->args[1], c->args[0]));
    return 0;
}

/* Whether all (or any) of the first list are (or are not) in the second. */
static int some(struct template_call *c, bool if_none, bool invert)
{
    const struct value_list *l = c->args[0].list;

    c->ret = value_bool(if_none);
    for (size_t i = 0; i < l->n; i++)
        if (is_in(c->args[1], l->items[i]) != invert) {
            c->ret = value_bool(!if_none);
            return 0;
        }
    return 0;
}

static int call_contains_all(struct template_call *c)
{
    return some(c, true, true);
}

static int call_contains_any(struct template_call *c)
{
    return some(c, false, false);
}

static int call_contains_none(struct template_call *c)
{
    return some(c, true, false);
}

static int call_contains_not_all(struct template_call *c)
{
    return some(c, false, true);
}

/*
 * Maps.
 */

static struct value_map *map_in(struct template_call *c, struct value_map *m, struct slice key)
{
    const struct value *there = value_map_get(m, key);
    struct value_map *inner;

    if (there)
        return there->kind == VALUE_MAP ? there->map : NULL;
    inner = value_map_new(c->arena, VALUE_ANY);
    if (inner)
        value_map_set(c->arena, m, key, value_boxed(value_of_map(inner)));
    return inner;
}

/* "a/b/c" as maps in maps. */
static int put_deep(struct template_call *c, struct value_map *m, struct slice key, struct value v)
{
    const uint8_t *slash;

    while (key.n && (slash = memchr(key.p, '/', key.n))) {
        const struct slice top = slice_of(key.p, (size_t)(slash - key.p));
        struct value_map *inner = map_in(c, m, top);
        if (!inner && arena_failed(c->arena))
            return -ENOBUFS;
        if (!inner)
            return template_fail(c, ERR_CONFIG, "not a map: %q already has a value",
                                 value_str(top));
        m = inner;
        key = slice_skip(key, top.n + 1);
    }
    return key.n ? value_map_set(c->arena, m, key, value_boxed(v)) : 0;
}

static int call_explode(struct template_call *c)
{
    const struct value_list *pairs = c->args[0].list;
    struct value_map *m = value_map_new(c->arena, VALUE_ANY);
    int r = no_room(m);

    for (size_t i = 0; i < pairs->n && r == 0; i++) {
        const struct value_struct *p = pairs->items[i].st;
        r = put_deep(c, m, value_field(p, SLICE_LIT("Key"))->s,
                     *value_field(p, SLICE_LIT("Value")));
    }
    c->ret = value_of_map(m);
    return r;
}

static int call_explode_map(struct template_call *c)
{
    const struct value_map *from = c->args[0].map;
    struct value_map *m = value_map_new(c->arena, VALUE_ANY);
    int r = no_room(m);

    for (size_t i = 0; i < from->n && r == 0; i++)
        r = put_deep(c, m, value_map_at(from, i)->key, value_map_at(from, i)->value);
    c->ret = value_of_map(m);
    return r;
}

/* The pairs by the first part of their keys, and within it by the rest. */
static int call_by_key(struct template_call *c)
{
    const struct value_list *pairs = c->args[0].list;
    struct value_map *m = value_map_new(c->arena, "map[string]" PAIR_TYPE);
    int r = no_room(m);

    for (size_t i = 0; i < pairs->n && r == 0; i++) {
        const struct value_struct *p = pairs->items[i].st;
        const struct slice key = value_field(p, SLICE_LIT("Key"))->s;
        const uint8_t *slash = key.n ? memchr(key.p, '/', key.n) : NULL;
        if (!slash || slash == key.p + key.n - 1)
            continue;
        const struct slice top = slice_of(key.p, (size_t)(slash - key.p));
        const struct value *there = value_map_get(m, top);
        struct value_map *inner = there ? there->map : value_map_new(c->arena, PAIR_TYPE);
        struct value_struct *copy = arena_alloc(c->arena, sizeof *copy);
        struct value *fields = arena_alloc(c->arena, 8 * sizeof *fields);
        if (!inner || !copy || !fields)
            return -ENOBUFS;
        memcpy(fields, p->fields, 8 * sizeof *fields);
        fields[1] = value_str(slice_skip(key, top.n + 1)); /* .Key */
        *copy = (struct value_struct){p->type, fields};
        if (!there)
            r = value_map_set(c->arena, m, top, value_of_map(inner));
        if (r == 0)
            r = value_map_set(c->arena, inner, fields[1].s, value_of_struct(copy));
    }
    c->ret = value_of_map(m);
    return r;
}

/* splitToMap "," ":" "a:1,b:2" */
static int call_split_to_map(struct template_call *c)
{
    const struct slice between = c->args[0].s, equals = c->args[1].s;
    struct slice s = slice_trim(c->args[2].s, " \t\r\n");
    struct value_map *m = value_map_new(c->arena, "string");
    int r = no_room(m);

    while (s.n && r == 0) {
        const uint8_t *end = between.n ? memmem(s.p, s.n, between.p, between.n) : NULL;
        const struct slice part = slice_of(s.p, end ? (size_t)(end - s.p) : s.n);
        const uint8_t *at = equals.n ? memmem(part.p, part.n, equals.p, equals.n) : NULL;
        if (at)
            r = value_map_set(c->arena, m, slice_of(part.p, (size_t)(at - part.p)),
                              value_str(slice_skip(part, (size_t)(at - part.p) + equals.n)));
        s = end ? slice_skip(s, part.n + between.n) : SLICE_EMPTY;
    }
    c->ret = value_of_map(m);
    return r;
}

/*
 * JSON.
 */

static int call_to_json(struct template_call *c)
{
    return value_json(c, c->args[0], true, false);
}

static int call_to_json_pretty(struct template_call *c)
{
    return value_json(c, c->args[0], true, true);
}

static int call_to_plain_json(struct template_call *c)
{
    return value_json(c, c->args[0], false, false);
}

static int call_to_plain_json_pretty(struct template_call *c)
{
    return value_json(c, c->args[0], false, true);
}

/*
 * YAML.
 */

static int yaml_outcome(struct template_call *c, int r, const struct err *e)
{
    return r == ERR_CONFIG || r == ERR_LIMIT ? template_fail(c, r, "%v", template_words(e->msg))
                                             : r;
}

static int call_parse_yaml(struct template_call *c)
{
    struct err e;

    if (c->args[0].s.n)
        return yaml_outcome(c, yaml_to_value(c->arena, c->args[0].s, &c->ret, &e), &e);
    c->ret = value_of_map(value_map_new(c->arena, VALUE_ANY));
    return no_room(c->ret.map);
}

static int call_to_yaml(struct template_call *c)
{
    struct buf out;
    struct err e;

    buf_init(&out, c->arena->max);
    int r = yaml_outcome(c, yaml_from_value(c->args[0], &out, &e), &e);
    int copied = template_return(c, &out);
    c->ret.s = slice_trim(c->ret.s, " \t\r\n");
    return r < 0 ? r : copied;
}

/*
 * Loops.
 */

static int bound(struct template_call *c, size_t i, int64_t *ret)
{
    const struct value v = c->args[i];

    if (value_basic(v) == BASIC_INT || value_basic(v) == BASIC_UINT) {
        *ret = v.i;
        return 0;
    }
    if (v.kind == VALUE_STR) {
        const char *text = func_text(c, i);
        char *end = NULL;
        *ret = text ? strtoll(text, &end, 10) : 0;
        if (text && !*end)
            return 0;
    }
    return template_fail(c, ERR_CONFIG, "loop: bad argument type: %T", v);
}

static int call_loop(struct template_call *c)
{
    int64_t from = 0, to = 0;
    int r = 0;

    if (c->n < 1 || c->n > 2)
        return template_fail(c, ERR_CONFIG,
                             "loop: wrong number of arguments, expected 1 or 2, but got %v",
                             template_count(c->n));
    if (c->n == 2)
        r = bound(c, 0, &from);
    if (r == 0)
        r = bound(c, c->n - 1, &to);
    if (r < 0)
        return r;
    const uint64_t n = from < to ? (uint64_t)to - (uint64_t)from : 0;
    if (n > LOOP_MAX)
        return template_fail(c, ERR_LIMIT, "more than %v numbers", template_count(LOOP_MAX));
    struct value_list *l = value_list_new(c->arena, "int64", n);
    for (size_t i = 0; l && i < n; i++)
        l->items[i] = (struct value){.kind = VALUE_INT64, .i = from + (int64_t)i};
    c->ret = value_of_list(l);
    return no_room(l);
}

/*
 * scratch: values by names, as long as the template runs.
 */

static struct value_map *kept(struct template_call *c)
{
    return ((struct run *)c->ctx)->scratch;
}

static int keep(struct template_call *c, struct value_map *m, size_t at, bool only_new)
{
    const struct slice key = c->args[at].s;

    c->ret = value_cstr("");
    if (only_new && value_map_get(m, key))
        return 0;
    return template_map_set(c, m, key, c->args[at + 1]);
}

static int scratch_key(struct template_call *c)
{
    c->ret = value_bool(value_map_get(kept(c), c->args[0].s) != NULL);
    return 0;
}

static int scratch_get(struct template_call *c)
{
    const struct value *v = value_map_get(kept(c), c->args[0].s);

    c->ret = v ? *v : value_nil();
    return 0;
}

static int scratch_set(struct template_call *c)
{
    return keep(c, kept(c), 0, false);
}

static int scratch_set_x(struct template_call *c)
{
    return keep(c, kept(c), 0, true);
}

static int map_set(struct template_call *c, bool only_new)
{
    struct value_map *m = map_in(c, kept(c), c->args[0].s);

    if (!m)
        return arena_failed(c->arena) ? -ENOBUFS
                                      : template_fail(c, ERR_CONFIG, "%q is not a map", c->args[0]);
    return keep(c, m, 1, only_new);
}

static int scratch_map_set(struct template_call *c)
{
    return map_set(c, false);
}

static int scratch_map_set_x(struct template_call *c)
{
    return map_set(c, true);
}

static int scratch_map_values(struct template_call *c)
{
    const struct value *v = value_map_get(kept(c), c->args[0].s);
    const size_t n = v && v->kind == VALUE_MAP ? v->map->n : 0;
    struct value_list *l = value_list_new(c->arena, VALUE_ANY, n);

    for (size_t i = 0; l && i < n; i++)
        l->items[i] = value_map_at(v->map, i)->value;
    c->ret = value_of_list(l);
    return no_room(l);
}

static int call_scratch(struct template_call *c)
{
    static const char *const fields[] = {NULL};
    static const struct template_func methods[] = {
        {"Key", "string", scratch_key},
        {"Get", "string", scratch_get},
        {"Set", "string," VALUE_ANY, scratch_set},
        {"SetX", "string," VALUE_ANY, scratch_set_x},
        {"MapSet", "string,string," VALUE_ANY, scratch_map_set},
        {"MapSetX", "string,string," VALUE_ANY, scratch_map_set_x},
        {"MapValues", "string", scratch_map_values},
        {NULL},
    };
    static const struct value_type type = {"*template.Scratch", fields, methods, NULL};
    static const struct value_struct scratch = {&type, NULL};

    c->ret = value_of_struct(&scratch);
    return 0;
}

#define ANY_MAP "map[string]" VALUE_ANY
const struct template_func data_funcs[] = {
    {"in", VALUE_ANY "," VALUE_ANY, call_in},
    {"contains", VALUE_ANY "," VALUE_ANY, call_contains},
    {"containsAll", "[]" VALUE_ANY "," VALUE_ANY, call_contains_all},
    {"containsAny", "[]" VALUE_ANY "," VALUE_ANY, call_contains_any},
    {"containsNone", "[]" VALUE_ANY "," VALUE_ANY, call_contains_none},
    {"containsNotAll", "[]" VALUE_ANY "," VALUE_ANY, call_contains_not_all},
    {"explode", "[]" PAIR_TYPE, call_explode},
    {"explodeMap", ANY_MAP, call_explode_map},
    {"byKey", "[]" PAIR_TYPE, call_by_key},
    {"mergeMap", ANY_MAP "," ANY_MAP, func_merge},
    {"mergeMapWithOverride", ANY_MAP "," ANY_MAP, func_merge_overwrite},
    {"splitToMap", "string,string,string", call_split_to_map},
    {"toJSON", VALUE_ANY, call_to_json},
    {"toJSONPretty", VALUE_ANY, call_to_json_pretty},
    {"toUnescapedJSON", VALUE_ANY, call_to_plain_json},
    {"toUnescapedJSONPretty", VALUE_ANY, call_to_plain_json_pretty},
    {"parseYAML", "string", call_parse_yaml},
    {"toYAML", VALUE_ANY, call_to_yaml},
    {"loop", "..." VALUE_ANY, call_loop},
    {"scratch", "", call_scratch},
    {NULL},
};
