/* The functions of the library Sprig that people use, on numbers, lists and maps. */
#include "consul-template/funcs.h"

#include "template/text.h"
#include "wire/json/json.h"

#define UNTIL_MAX 10000000

static int no_room(const void *p)
{
    return p ? 0 : -ENOBUFS;
}

/*
 * Numbers.
 */

/* What no number is counts as 0. */
static int64_t whole(struct template_call *c, struct value v)
{
    switch (value_basic(v)) {
    case BASIC_INT:
    case BASIC_UINT:
        return v.i;
    case BASIC_FLOAT:
        return v.f > -9e18 && v.f < 9e18 ? (int64_t)v.f : 0;
    case BASIC_BOOL:
        return v.truth;
    case BASIC_STR: {
        const char *text = arena_dup(c->arena, v.s.p, v.s.n);
        char *end = NULL;
        const int64_t n = text ? strtoll(text, &end, 0) : 0;
        return text && *text && !*end ? n : 0;
    }
    case BASIC_NONE:
        break;
    }
    return 0;
}

static int return_whole(struct template_call *c, uint64_t v)
{
    c->ret = (struct value){.kind = VALUE_INT64, .i = (int64_t)v};
    return 0;
}

static int call_int(struct template_call *c)
{
    c->ret = value_int(whole(c, c->args[0]));
    return 0;
}

static int call_int64(struct template_call *c)
{
    return return_whole(c, (uint64_t)whole(c, c->args[0]));
}

static int call_add(struct template_call *c)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < c->n; i++)
        sum += (uint64_t)whole(c, c->args[i]);
    return return_whole(c, sum);
}

static int call_add1(struct template_call *c)
{
    return return_whole(c, (uint64_t)whole(c, c->args[0]) + 1);
}

static int call_sub(struct template_call *c)
{
    return return_whole(c, (uint64_t)whole(c, c->args[0]) - (uint64_t)whole(c, c->args[1]));
}

static int call_mul(struct template_call *c)
{
    uint64_t product = 1;

    for (size_t i = 0; i < c->n; i++)
        product *= (uint64_t)whole(c, c->args[i]);
    return return_whole(c, product);
}

static int divide(struct template_call *c, bool rest)
{
    const int64_t a = whole(c, c->args[0]), b = whole(c, c->args[1]);

    if (!b)
        return template_fail(c, ERR_CONFIG, "runtime error: integer divide by zero");
    if (b == -1)
        return return_whole(c, rest ? 0 : 0 - (uint64_t)a);
    return return_whole(c, (uint64_t)(rest ? a % b : a / b));
}

static int call_div(struct template_call *c)
{
    return divide(c, false);
}

static int call_mod(struct template_call *c)
{
    return divide(c, true);
}

static int most(struct template_call *c, bool smallest)
{
    int64_t best = whole(c, c->args[0]);

    for (size_t i = 1; i < c->n; i++) {
        const int64_t v = whole(c, c->args[i]);
        best = smallest ? MIN(best, v) : MAX(best, v);
    }
    return return_whole(c, (uint64_t)best);
}

static int call_max(struct template_call *c)
{
    return most(c, false);
}

static int call_min(struct template_call *c)
{
    return most(c, true);
}

static int call_until(struct template_call *c)
{
    const int64_t to = c->args[0].i;
    const size_t n = (size_t)(to < 0 ? 0 - (uint64_t)to : (uint64_t)to);

    if (n > UNTIL_MAX)
        return template_fail(c, ERR_LIMIT, "more than %v numbers", template_count(UNTIL_MAX));
    struct value_list *l = value_list_new(c->arena, "int", n);
    for (size_t i = 0; l && i < n; i++)
        l->items[i] = value_int(to < 0 ? -(int64_t)i : (int64_t)i);
    c->ret = value_of_list(l);
    return no_room(l);
}

/*
 * Choices.
 */

/* As value_is_true, turned round, but that structs are something. */
static bool is_empty(struct value v)
{
    return v.kind != VALUE_STRUCT && !value_is_true(v);
}

static int call_default(struct template_call *c)
{
    c->ret = c->n < 2 || is_empty(c->args[1]) ? c->args[0] : c->args[1];
    return 0;
}

static int call_empty(struct template_call *c)
{
    c->ret = value_bool(is_empty(c->args[0]));
    return 0;
}

static int call_coalesce(struct template_call *c)
{
    c->ret = value_nil();
    for (size_t i = 0; i < c->n; i++)
        if (!is_empty(c->args[i])) {
            c->ret = c->args[i];
            return 0;
        }
    return 0;
}

static int call_ternary(struct template_call *c)
{
    c->ret = c->args[2].truth ? c->args[0] : c->args[1];
    return 0;
}

/*
 * Lists.
 */

static int as_list(struct template_call *c, struct value v, const struct value_list **ret)
{
    *ret = v.list;
    return v.kind == VALUE_LIST ? 0 : template_fail(c, ERR_CONFIG, "Cannot work on type %T", v);
}

static int call_list(struct template_call *c)
{
    int r = run_return_list(c, VALUE_ANY, c->args, c->n);

    for (size_t i = 0; r == 0 && i < c->n; i++)
        c->ret.list->items[i].boxed = true;
    return r;
}

static int part(struct template_call *c, size_t skip, size_t drop)
{
    const struct value_list *l;
    int r = as_list(c, c->args[0], &l);

    if (r < 0)
        return r;
    const size_t from = MIN(skip, l->n), n = l->n - from - MIN(drop, l->n - from);
    return run_return_list(c, VALUE_ANY, l->items + from, n);
}

static int call_rest(struct template_call *c)
{
    return part(c, 1, 0);
}

static int call_initial(struct template_call *c)
{
    return part(c, 0, 1);
}

static int one_of(struct template_call *c, bool last)
{
    const struct value_list *l;
    int r = as_list(c, c->args[0], &l);

    c->ret = r == 0 && l->n ? value_boxed(l->items[last ? l->n - 1 : 0]) : value_nil();
    return r;
}

static int call_first(struct template_call *c)
{
    return one_of(c, false);
}

static int call_last(struct template_call *c)
{
    return one_of(c, true);
}

static int call_append(struct template_call *c)
{
    const struct value_list *l;
    int r = as_list(c, c->args[0], &l);
    struct value_list *out = r == 0 ? value_list_new(c->arena, VALUE_ANY, l->n + 1) : NULL;

    if (!out)
        return r < 0 ? r : -ENOBUFS;
    for (size_t i = 0; i < l->n; i++)
        out->items[i] = value_boxed(l->items[i]);
    out->items[l->n] = value_boxed(c->args[1]);
    c->ret = value_of_list(out);
    return 0;
}

static int call_has(struct template_call *c)
{
    const struct value_list *l = NULL;
    int r = c->args[1].kind == VALUE_NONE ? 0 : as_list(c, c->args[1], &l);
    const struct slice wanted = run_print(c, c->args[0]);

    c->ret = value_bool(false);
    for (size_t i = 0; r == 0 && c->args[1].kind != VALUE_NONE && i < l->n; i++)
        if (l->items[i].kind == c->args[0].kind && slice_eq(run_print(c, l->items[i]), wanted))
            c->ret = value_bool(true);
    return r;
}

/* What there is as texts; one value alone is a list of it. */
static int texts_of(struct template_call *c, struct value v)
{
    const size_t n = v.kind == VALUE_LIST ? v.list->n : v.kind != VALUE_NONE;
    struct value_list *l = value_list_new(c->arena, "string", n);
    size_t k = 0;

    for (size_t i = 0; l && i < n; i++) {
        const struct value one = v.kind == VALUE_LIST ? v.list->items[i] : v;
        if (one.kind != VALUE_NONE)
            l->items[k++] = value_str(run_print(c, one));
    }
    if (l)
        l->n = k;
    c->ret = value_of_list(l);
    return no_room(l);
}

static int call_to_strings(struct template_call *c)
{
    return texts_of(c, c->args[0]);
}

static int call_join(struct template_call *c)
{
    int r = texts_of(c, c->args[1]);

    return r == 0 ? text_join(c, c->ret.list, c->args[0].s) : r;
}

static int by_text(const void *a, const void *b)
{
    const struct value *x = a, *y = b;

    return slice_cmp(x->s, y->s);
}

static int call_sort_alpha(struct template_call *c)
{
    int r = texts_of(c, c->args[0]);

    if (r == 0 && c->ret.list->n)
        qsort(c->ret.list->items, c->ret.list->n, sizeof(struct value), by_text);
    return r;
}

/*
 * Maps.
 */

static int call_dict(struct template_call *c)
{
    struct value_map *m = value_map_new(c->arena, VALUE_ANY);
    int r = no_room(m);

    for (size_t i = 0; i < c->n && r == 0; i += 2)
        r = value_map_set(c->arena, m, run_print(c, c->args[i]),
                          i + 1 < c->n ? value_boxed(c->args[i + 1]) : value_cstr(""));
    c->ret = value_of_map(m);
    return r;
}

static int call_get(struct template_call *c)
{
    const struct value *v = value_map_get(c->args[0].map, c->args[1].s);

    c->ret = v ? *v : value_boxed(value_cstr(""));
    return 0;
}

static int call_set(struct template_call *c)
{
    c->ret = c->args[0];
    return value_map_set(c->arena, c->args[0].map, c->args[1].s, value_boxed(c->args[2]));
}

static int call_has_key(struct template_call *c)
{
    c->ret = value_bool(value_map_get(c->args[0].map, c->args[1].s) != NULL);
    return 0;
}

/* In the order of keys, which Sprig leaves to chance. */
static int members(struct template_call *c, bool keys)
{
    size_t n = 0, k = 0;

    for (size_t i = 0; i < c->n; i++)
        n += c->args[i].map->n;
    struct value_list *l = value_list_new(c->arena, keys ? "string" : VALUE_ANY, n);
    for (size_t i = 0; l && i < c->n; i++)
        for (size_t j = 0; j < c->args[i].map->n; j++) {
            const struct value_member *m = &c->args[i].map->members[j];
            l->items[k++] = keys ? value_str(m->key) : m->value;
        }
    c->ret = value_of_list(l);
    return no_room(l);
}

static int call_keys(struct template_call *c)
{
    return members(c, true);
}

static int call_values(struct template_call *c)
{
    return members(c, false);
}

/*
 * JSON.
 */

static int call_to_json(struct template_call *c)
{
    return value_json(c, c->args[0], true, false);
}

static int call_to_pretty_json(struct template_call *c)
{
    return value_json(c, c->args[0], true, true);
}

static int call_to_raw_json(struct template_call *c)
{
    return value_json(c, c->args[0], false, false);
}

static int call_from_json(struct template_call *c)
{
    struct json *j;

    c->ret = value_nil();
    return json_parse(c->arena, c->args[0].s, &j, NULL) == 0 ? value_from_json(c->arena, j, &c->ret)
                                                             : 0;
}

#define ANY_MAP "map[string]" VALUE_ANY
const struct template_func sprig_data_funcs[] = {
    {"sprig_int", VALUE_ANY, call_int},
    {"sprig_int64", VALUE_ANY, call_int64},
    {"sprig_atoi", "string", call_int},
    {"sprig_add", "..." VALUE_ANY, call_add},
    {"sprig_add1", VALUE_ANY, call_add1},
    {"sprig_sub", VALUE_ANY "," VALUE_ANY, call_sub},
    {"sprig_mul", VALUE_ANY ",..." VALUE_ANY, call_mul},
    {"sprig_div", VALUE_ANY "," VALUE_ANY, call_div},
    {"sprig_mod", VALUE_ANY "," VALUE_ANY, call_mod},
    {"sprig_max", VALUE_ANY ",..." VALUE_ANY, call_max},
    {"sprig_min", VALUE_ANY ",..." VALUE_ANY, call_min},
    {"sprig_until", "int", call_until},
    {"sprig_default", VALUE_ANY ",..." VALUE_ANY, call_default},
    {"sprig_empty", VALUE_ANY, call_empty},
    {"sprig_coalesce", "..." VALUE_ANY, call_coalesce},
    {"sprig_ternary", VALUE_ANY "," VALUE_ANY ",bool", call_ternary},
    {"sprig_list", "..." VALUE_ANY, call_list},
    {"sprig_first", VALUE_ANY, call_first},
    {"sprig_last", VALUE_ANY, call_last},
    {"sprig_rest", VALUE_ANY, call_rest},
    {"sprig_initial", VALUE_ANY, call_initial},
    {"sprig_append", VALUE_ANY "," VALUE_ANY, call_append},
    {"sprig_has", VALUE_ANY "," VALUE_ANY, call_has},
    {"sprig_toStrings", VALUE_ANY, call_to_strings},
    {"sprig_join", "string," VALUE_ANY, call_join},
    {"sprig_sortAlpha", VALUE_ANY, call_sort_alpha},
    {"sprig_dict", "..." VALUE_ANY, call_dict},
    {"sprig_get", ANY_MAP ",string", call_get},
    {"sprig_set", ANY_MAP ",string," VALUE_ANY, call_set},
    {"sprig_hasKey", ANY_MAP ",string", call_has_key},
    {"sprig_keys", "..." ANY_MAP, call_keys},
    {"sprig_values", "..." ANY_MAP, call_values},
    {"sprig_toJson", VALUE_ANY, call_to_json},
    {"sprig_toPrettyJson", VALUE_ANY, call_to_pretty_json},
    {"sprig_toRawJson", VALUE_ANY, call_to_raw_json},
    {"sprig_fromJson", "string", call_from_json},
    {NULL},
};
