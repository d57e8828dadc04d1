#include "template/value.h"

#include "base/gotext.h"
#include "wire/json/json.h"

static const char *const kind_names[] = {
#define X(kind, name, basic) [kind] = name,
    VALUE_KINDS(X)
#undef X
};
static const uint8_t basics[] = {
#define X(kind, name, basic) [kind] = basic,
    VALUE_KINDS(X)
#undef X
};

struct value_list *value_list_new(struct arena *a, const char *of, size_t n)
{
    struct value_list *l = arena_alloc(a, sizeof *l);
    struct value *items = n <= a->max / sizeof *items ? arena_alloc(a, n * sizeof *items) : NULL;

    if (!l || !items)
        return NULL;
    memset(items, 0, n * sizeof *items);
    *l = (struct value_list){.of = of, .items = items, .n = n};
    return l;
}

struct value_map *value_map_new(struct arena *a, const char *of)
{
    struct value_map *m = arena_alloc(a, sizeof *m);

    if (m)
        *m = (struct value_map){.of = of};
    return m;
}

/* The place of a key: where it stands, or where it belongs. */
static size_t place_of(const struct value_map *m, struct slice key, bool *ret_found)
{
    size_t low = 0, high = m->n;

    *ret_found = false;
    /* Keys mostly come in their order. */
    if (m->n && slice_cmp(m->members[m->n - 1].key, key) < 0)
        return m->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int c = slice_cmp(m->members[middle].key, key);
        if (c == 0) {
            *ret_found = true;
            return middle;
        }
        if (c < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

int value_map_set(struct arena *a, struct value_map *m, struct slice key, struct value v)
{
    bool found;
    size_t at = place_of(m, key, &found);

    if (found) {
        m->members[at].value = v;
        return 0;
    }
    if (m->n == m->cap) {
        size_t cap = m->cap ? 2 * m->cap : 8;
        struct value_member *more = arena_alloc(a, cap * sizeof *more);
        if (!more)
            return -ENOBUFS;
        if (m->n)
            memcpy(more, m->members, m->n * sizeof *more);
        m->members = more;
        m->cap = cap;
    }
    memmove(m->members + at + 1, m->members + at, (m->n - at) * sizeof *m->members);
    m->members[at] = (struct value_member){key, v};
    m->n++;
    return 0;
}

const struct value *value_map_get(const struct value_map *m, struct slice key)
{
    bool found;
    size_t at = place_of(m, key, &found);

    return found ? &m->members[at].value : NULL;
}

void value_map_remove(struct value_map *m, struct slice key)
{
    bool found;
    size_t at = place_of(m, key, &found);

    if (found)
        memmove(m->members + at, m->members + at + 1, (--m->n - at) * sizeof *m->members);
}

const struct value *value_field(const struct value_struct *s, struct slice name)
{
    for (size_t i = 0; s->type->fields && s->type->fields[i]; i++)
        if (slice_eq_str(name, s->type->fields[i]))
            return &s->fields[i];
    return NULL;
}

bool value_is_true(struct value v)
{
    switch (v.kind) {
    case VALUE_NONE:
        return false;
    case VALUE_BOOL:
        return v.truth;
    case VALUE_INT:
    case VALUE_INT64:
        return v.i != 0;
    case VALUE_UINT8:
    case VALUE_UINT16:
    case VALUE_UINT64:
        return v.u != 0;
    case VALUE_FLOAT:
        return v.f < 0 || v.f > 0 || v.f != v.f;
    case VALUE_STR:
        return v.s.n > 0;
    case VALUE_LIST:
        return v.list->n > 0;
    case VALUE_MAP:
        return v.map->n > 0;
    case VALUE_STRUCT:
        break;
    }
    return true;
}

enum value_basic value_basic(struct value v)
{
    return (enum value_basic)basics[v.kind];
}

const char *value_type(struct value v, char out[VALUE_TYPE_MAX])
{
    if (v.boxed)
        return VALUE_ANY;
    if (v.is_number)
        return "json.Number";
    if (v.kind == VALUE_LIST && v.list->name)
        return v.list->name;
    if (v.kind == VALUE_LIST)
        snprintf(out, VALUE_TYPE_MAX, "[]%s", v.list->of);
    else if (v.kind == VALUE_MAP)
        snprintf(out, VALUE_TYPE_MAX, "map[string]%s", v.map->of);
    else
        return v.kind == VALUE_STRUCT ? v.st->type->name : kind_names[v.kind];
    return out;
}

struct value value_zero(const char *type)
{
    for (size_t i = VALUE_BOOL; i <= VALUE_STR; i++)
        if (strcmp(type, kind_names[i]) == 0)
            return (struct value){.kind = (enum value_kind)i};
    return value_nil();
}

struct value value_numeric(struct value v)
{
    if (!v.is_number)
        return v;
    cleanup_free char *text = xasprintf("%.*s", (int)v.s.n, (const char *)v.s.p);
    struct value number = {.kind = VALUE_INT64, .boxed = v.boxed};
    if (go_parse_int(text, 10, &number.i, NULL) < 0) {
        number.kind = VALUE_FLOAT;
        number.f = strtod(text, NULL);
    }
    return number;
}

static int from_json(struct arena *a, struct json *j, bool exact, struct value *ret);

static int list_from_json(struct arena *a, struct json *j, bool exact, struct value *ret)
{
    struct value_list *l = value_list_new(a, VALUE_ANY, j->n);
    size_t i = 0;

    if (!l)
        return -ENOBUFS;
    json_each (it, j) {
        int r = from_json(a, it, exact, &l->items[i]);
        if (r < 0)
            return r;
        l->items[i++].boxed = true;
    }
    *ret = value_of_list(l);
    return 0;
}

static int map_from_json(struct arena *a, struct json *j, bool exact, struct value *ret)
{
    struct value_map *m = value_map_new(a, VALUE_ANY);

    if (!m)
        return -ENOBUFS;
    json_sort(j);
    json_each (it, j) {
        struct value v;
        int r = from_json(a, it, exact, &v);
        if (r == 0)
            r = value_map_set(a, m, it->key, value_boxed(v));
        if (r < 0)
            return r;
    }
    *ret = value_of_map(m);
    return 0;
}

static int from_json(struct arena *a, struct json *j, bool exact, struct value *ret)
{
    switch (j->kind) {
    case JSON_BOOL:
        *ret = value_bool(j->truth);
        return 0;
    case JSON_NUM: {
        const char *text = arena_dup(a, j->text.p, j->text.n);
        if (!text)
            return -ENOBUFS;
        *ret = exact ? value_cstr(text) : value_float(strtod(text, NULL));
        ret->is_number = exact;
        return 0;
    }
    case JSON_STR:
        *ret = value_str(j->text);
        return 0;
    case JSON_ARR:
        return list_from_json(a, j, exact, ret);
    case JSON_OBJ:
        return map_from_json(a, j, exact, ret);
    case JSON_NULL:
    case JSON_RAW:
        break;
    }
    *ret = value_nil();
    return 0;
}

int value_from_json(struct arena *a, struct json *j, struct value *ret)
{
    return from_json(a, j, false, ret);
}

int value_from_json_exact(struct arena *a, struct json *j, struct value *ret)
{
    return from_json(a, j, true, ret);
}
