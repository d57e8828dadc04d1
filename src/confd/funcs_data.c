#include "confd/funcs.h"

#include "base/gotext.h"
#include "template/text.h"
#include "wire/json/json.h"

#define SEQ_MAX 10000000 /* numbers of one seq: a template that wants more has them wrong */

/*
 * Numbers.
 */

static int call_add(struct template_call *c)
{
    c->ret = value_int((int64_t)(c->args[0].u + c->args[1].u));
    return 0;
}

static int call_sub(struct template_call *c)
{
    c->ret = value_int((int64_t)(c->args[0].u - c->args[1].u));
    return 0;
}

static int call_mul(struct template_call *c)
{
    c->ret = value_int((int64_t)(c->args[0].u * c->args[1].u));
    return 0;
}

/* Both; the one division that C does not have is that of the lowest number by -1. */
static int divide(struct template_call *c, int64_t *ret_quotient, int64_t *ret_rest)
{
    int64_t a = c->args[0].i, b = c->args[1].i;

    if (b == 0)
        return template_fail(c, ERR_CONFIG, "runtime error: integer divide by zero");
    *ret_quotient = b == -1 ? (int64_t)(0 - (uint64_t)a) : a / b;
    *ret_rest = b == -1 ? 0 : a % b;
    return 0;
}

static int call_div(struct template_call *c)
{
    int64_t quotient = 0, rest;
    int r = divide(c, &quotient, &rest);

    c->ret = value_int(quotient);
    return r;
}

static int call_mod(struct template_call *c)
{
    int64_t quotient, rest = 0;
    int r = divide(c, &quotient, &rest);

    c->ret = value_int(rest);
    return r;
}

static int call_seq(struct template_call *c)
{
    int64_t first = c->args[0].i, last = c->args[1].i;
    uint64_t n = first <= last ? (uint64_t)last - (uint64_t)first + 1 : 0;

    if (n > SEQ_MAX || (n == 0 && first <= last))
        return template_fail(c, ERR_LIMIT, "more than %v numbers", template_count(SEQ_MAX));
    struct value_list *l = value_list_new(c->arena, "int", n);
    if (!l)
        return -ENOBUFS;
    for (size_t i = 0; i < n; i++)
        l->items[i] = value_int(first + (int64_t)i);
    c->ret = value_of_list(l);
    return 0;
}

static int call_atoi(struct template_call *c)
{
    struct slice s = c->args[0].s;
    const char *text = arena_dup(c->arena, s.p, s.n);
    struct err e = {0};
    int64_t v;

    if (!text)
        return -ENOBUFS;
    int r = go_parse_int(text, 10, &v, &e);
    if (r == 0 && strlen(text) == s.n) {
        c->ret = value_int(v);
        return 0;
    }
    return text_fail_to_parse(c, "strconv.Atoi", &e);
}

static int call_parse_bool(struct template_call *c)
{
    static const char *const yes[] = {"1", "t", "T", "TRUE", "true", "True"};
    static const char *const no[] = {"0", "f", "F", "FALSE", "false", "False"};
    struct slice s = c->args[0].s;

    for (size_t i = 0; i < ARRAY_LEN(yes); i++)
        if (slice_eq_str(s, yes[i]) || slice_eq_str(s, no[i])) {
            c->ret = value_bool(slice_eq_str(s, yes[i]));
            return 0;
        }
    return text_fail_to_parse(c, "strconv.ParseBool", NULL);
}

/*
 * Lists and maps.
 */

static int call_map(struct template_call *c)
{
    struct value_map *m = value_map_new(c->arena, VALUE_ANY);
    int r = m ? 0 : -ENOBUFS;

    if (c->n % 2)
        return template_fail(c, ERR_CONFIG, "invalid map call");
    for (size_t i = 0; i < c->n && r == 0; i += 2) {
        if (c->args[i].kind != VALUE_STR)
            return template_fail(c, ERR_CONFIG, "map keys must be strings");
        r = value_map_set(c->arena, m, c->args[i].s, value_boxed(c->args[i + 1]));
    }
    c->ret = value_of_map(m);
    return r;
}

static struct value_list *copy_list(struct template_call *c)
{
    const struct value_list *from = c->args[0].list;
    struct value_list *l = value_list_new(c->arena, from->of, from->n);

    if (l && l->n)
        memcpy(l->items, from->items, l->n * sizeof *l->items);
    return l;
}

/* Strings and pairs; anything else comes back as it is, also what gets gives: in Go that has a type
 * of its own, which the original does not look for. sortKVByLength makes it one that is reversed.
 */
static int call_reverse(struct template_call *c)
{
    c->ret = c->args[0];
    if (c->ret.kind != VALUE_LIST || c->ret.list->name ||
        (strcmp(c->ret.list->of, "string") != 0 && strcmp(c->ret.list->of, PAIR_TYPE) != 0))
        return 0;
    struct value_list *l = copy_list(c);
    if (!l)
        return -ENOBUFS;
    for (size_t i = 0; i < l->n; i++)
        l->items[i] = c->args[0].list->items[l->n - 1 - i];
    c->ret = value_of_list(l);
    return 0;
}

static size_t length(const struct value *v)
{
    return v->kind == VALUE_STRUCT ? v->st->fields[0].s.n : v->s.n;
}

static int by_length(const void *a, const void *b)
{
    size_t x = length(a), y = length(b);

    return x < y ? -1 : x > y;
}

static int call_sort_by_length(struct template_call *c)
{
    struct value_list *l = copy_list(c);

    if (!l)
        return -ENOBUFS;
    if (l->n)
        qsort(l->items, l->n, sizeof *l->items, by_length);
    c->ret = value_of_list(l);
    return 0;
}

/*
 * JSON.
 */

static int parse(struct template_call *c, enum json_kind want, const char *what)
{
    struct json *j;
    int r = text_parse_json(c, c->args[0].s, &j);

    if (r < 0)
        return r;
    if (j->kind != want && j->kind != JSON_NULL)
        return template_fail(c, ERR_CONFIG, "json: expected %v", template_words(what));
    if (j->kind == JSON_NULL)
        j->kind = want; /* nothing in it */
    return value_from_json(c->arena, j, &c->ret);
}

static int call_json(struct template_call *c)
{
    return parse(c, JSON_OBJ, "an object");
}

static int call_json_array(struct template_call *c)
{
    return parse(c, JSON_ARR, "an array");
}

const struct template_func data_funcs[] = {
    {"add", "int,int", call_add},
    {"sub", "int,int", call_sub},
    {"mul", "int,int", call_mul},
    {"div", "int,int", call_div},
    {"mod", "int,int", call_mod},
    {"seq", "int,int", call_seq},
    {"atoi", "string", call_atoi},
    {"parseBool", "string", call_parse_bool},
    {"map", "..." VALUE_ANY, call_map},
    {"reverse", VALUE_ANY, call_reverse},
    {"sortByLength", "[]string", call_sort_by_length},
    {"sortKVByLength", "[]" PAIR_TYPE, call_sort_by_length},
    {"json", "string", call_json},
    {"jsonArray", "string", call_json_array},
    {NULL},
};
