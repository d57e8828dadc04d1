#include "wire/json/json.h"

#include <stdarg.h>
#include <stdio.h>

static struct json *node(struct arena *a, enum json_kind kind)
{
    struct json *v = arena_alloc(a, sizeof *v);

    if (v)
        *v = (struct json){.kind = kind};
    return v;
}

static struct json *node_text(struct arena *a, enum json_kind kind, struct slice text)
{
    struct json *v = node(a, kind);

    if (v)
        v->text = text;
    return v;
}

struct json *json_null(struct arena *a)
{
    return node(a, JSON_NULL);
}

struct json *json_bool(struct arena *a, bool truth)
{
    struct json *v = node(a, JSON_BOOL);

    if (v)
        v->truth = truth;
    return v;
}

struct json *json_i64(struct arena *a, int64_t v)
{
    char digits[24]; /* sign and 19 digits */
    int n = snprintf(digits, sizeof digits, "%lld", (long long)v);
    void *text = arena_dup(a, digits, (size_t)n);

    return text ? node_text(a, JSON_NUM, slice_of(text, (size_t)n)) : NULL;
}

struct json *json_str(struct arena *a, struct slice s)
{
    return node_text(a, JSON_STR, s);
}

struct json *json_cstr(struct arena *a, const char *s)
{
    return node_text(a, JSON_STR, slice_str(s));
}

struct json *json_fmt(struct arena *a, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    const struct slice text = arena_vfmt(a, fmt, args);
    va_end(args);
    return text.p ? node_text(a, JSON_STR, text) : NULL;
}

struct json *json_arr(struct arena *a)
{
    return node(a, JSON_ARR);
}

struct json *json_obj(struct arena *a)
{
    return node(a, JSON_OBJ);
}

struct json *json_raw(struct arena *a, struct slice text)
{
    return node_text(a, JSON_RAW, text);
}

struct json *json_strs(struct arena *a, const struct slice *s, size_t n)
{
    struct json *arr = json_arr(a);

    for (size_t i = 0; i < n; i++)
        json_add(arr, json_str(a, s[i]));
    return arr;
}

static bool clone_slice(struct arena *a, struct slice *s)
{
    if (!s->p)
        return true;
    s->p = arena_dup(a, s->p, s->n);
    return s->p != NULL;
}

struct json *json_clone(struct arena *a, const struct json *v)
{
    struct json *copy = v ? node(a, v->kind) : NULL;

    if (!copy)
        return NULL;
    *copy = *v;
    copy->first = copy->last = copy->next = NULL;
    copy->n = 0;
    if (!clone_slice(a, &copy->key) || !clone_slice(a, &copy->text))
        return NULL;
    json_each (child, v) {
        if (arena_overdrawn(a))
            break;
        struct json *c = json_clone(a, child);
        if (!c)
            return NULL;
        json_add(copy, c);
    }
    return copy;
}

void json_add(struct json *arr, struct json *v)
{
    if (!arr || !v)
        return;
    v->next = NULL;
    if (arr->last)
        arr->last->next = v;
    else
        arr->first = v;
    arr->last = v;
    arr->n++;
}

/* The last member of that name and, in *ret_before, the one before it. */
static struct json *find(const struct json *obj, struct slice key, struct json **ret_before)
{
    struct json *found = NULL, *before = NULL;

    if (!obj || obj->kind != JSON_OBJ)
        return NULL;
    json_each (it, obj) {
        if (slice_eq(it->key, key)) {
            found = it;
            *ret_before = before;
        }
        before = it;
    }
    return found;
}

void json_set(struct json *obj, struct slice key, struct json *v)
{
    struct json *before = NULL;

    if (!obj || !v)
        return;
    v->key = key;
    struct json *old = find(obj, key, &before);
    if (!old) {
        json_add(obj, v);
        return;
    }
    v->next = old->next;
    if (before)
        before->next = v;
    else
        obj->first = v;
    if (obj->last == old)
        obj->last = v;
}

void json_set_cstr(struct json *obj, const char *key, struct json *v)
{
    json_set(obj, slice_str(key), v);
}

/* Takes all children off; they stay linked to each other. */
static struct json *detach(struct json *parent)
{
    struct json *first = parent->first;

    parent->first = parent->last = NULL;
    parent->n = 0;
    return first;
}

bool json_remove(struct json *obj, struct slice key)
{
    struct json *next;

    if (!obj || obj->kind != JSON_OBJ)
        return false;
    size_t had = obj->n;
    for (struct json *it = detach(obj); it; it = next) {
        next = it->next;
        if (!slice_eq(it->key, key))
            json_add(obj, it);
    }
    return obj->n < had;
}

struct json *json_get_slice(const struct json *obj, struct slice key)
{
    struct json *before;

    return find(obj, key, &before);
}

struct json *json_get(const struct json *obj, const char *key)
{
    return json_get_slice(obj, slice_str(key));
}

struct slice json_get_str(const struct json *obj, const char *key)
{
    const struct json *v = json_get(obj, key);

    return v && v->kind == JSON_STR ? v->text : SLICE_EMPTY;
}

int64_t json_get_i64(const struct json *obj, const char *key, int64_t def)
{
    int64_t n;

    return json_to_i64(json_get(obj, key), &n) == 0 ? n : def;
}

bool json_get_bool(const struct json *obj, const char *key, bool def)
{
    const struct json *v = json_get(obj, key);

    return v && v->kind == JSON_BOOL ? v->truth : def;
}

/* Merges two sorted lists; of equals those of the first come first. */
static struct json *merge(struct json *a, struct json *b)
{
    struct json *first = NULL, **tail = &first;

    while (a && b) {
        struct json **least = slice_cmp(a->key, b->key) <= 0 ? &a : &b;
        *tail = *least;
        tail = &(*least)->next;
        *least = *tail;
    }
    *tail = a ? a : b;
    return first;
}

#define SORT_LEVELS 48 /* level i holds 2^i members: more than any memory has */

static struct json *sort_list(struct json *list)
{
    struct json *level[SORT_LEVELS] = {NULL};
    struct json *next, *all = NULL;

    for (; list; list = next) {
        next = list->next;
        list->next = NULL;
        size_t i = 0;
        struct json *run = list;
        for (; level[i]; i++) {
            run = merge(level[i], run);
            level[i] = NULL;
        }
        level[i] = run;
    }
    for (size_t i = 0; i < SORT_LEVELS; i++)
        all = merge(level[i], all);
    return all;
}

void json_sort(struct json *obj)
{
    struct json *next;

    if (!obj || obj->kind != JSON_OBJ)
        return;
    for (struct json *it = sort_list(detach(obj)); it; it = next) {
        next = it->next;
        json_add(obj, it);
    }
}

/* Whether both have the same keys in the same order (arrays: no keys). */
static bool same_keys(const struct json *a, const struct json *b)
{
    const struct json *y = b->first;

    if (a->n != b->n)
        return false;
    json_each (x, a) {
        if (!slice_eq(x->key, y->key))
            return false;
        y = y->next;
    }
    return true;
}

static bool each_equal(const struct json *a, const struct json *b)
{
    const struct json *y = b->first;

    json_each (x, a) {
        if (!json_equal(x, y))
            return false;
        y = y->next;
    }
    return true;
}

static bool has_all_of(const struct json *b, const struct json *a)
{
    json_each (x, a)
        if (!json_get_slice(b, x->key))
            return false;
    return true;
}

/* Of members with one name the last counts, as for json_get. */
static bool members_equal(const struct json *a, const struct json *b)
{
    if (!has_all_of(b, a) || !has_all_of(a, b))
        return false;
    json_each (x, a)
        if (json_get_slice(a, x->key) == x && !json_equal(x, json_get_slice(b, x->key)))
            return false;
    return true;
}

bool json_equal(const struct json *a, const struct json *b)
{
    if (!a || !b || a->kind != b->kind)
        return a == b;
    switch (a->kind) {
    case JSON_NULL:
        return true;
    case JSON_BOOL:
        return a->truth == b->truth;
    case JSON_ARR:
        return a->n == b->n && each_equal(a, b);
    case JSON_OBJ:
        return same_keys(a, b) ? each_equal(a, b) : members_equal(a, b);
    default:
        return slice_eq(a->text, b->text);
    }
}

static void write_children(struct json_writer *w, const struct json *v)
{
    bool object = v->kind == JSON_OBJ;

    if (object)
        json_write_object(w);
    else
        json_write_array(w);
    json_each (child, v) {
        if (w->failure < 0)
            return;
        if (object)
            json_write_key(w, child->key);
        json_write_tree(w, child);
    }
    if (object)
        json_write_object_end(w);
    else
        json_write_array_end(w);
}

void json_write_tree(struct json_writer *w, const struct json *v)
{
    switch (v ? v->kind : JSON_NULL) {
    case JSON_NULL:
        json_write_null(w);
        break;
    case JSON_BOOL:
        json_write_bool(w, v->truth);
        break;
    case JSON_STR:
        json_write_str(w, v->text);
        break;
    case JSON_NUM:
    case JSON_RAW:
        json_write_raw(w, v->text);
        break;
    case JSON_ARR:
    case JSON_OBJ:
        write_children(w, v);
        break;
    }
}

struct slice json_text(struct arena *a, const struct json *v)
{
    struct json_writer w;
    cleanup_buf struct buf out;

    buf_init(&out, a->max);
    json_write_init(&w, &out, 0);
    json_write_tree(&w, v);
    if (json_write_finish(&w) < 0) {
        a->failed = true;
        return SLICE_EMPTY;
    }
    void *text = arena_dup(a, out.p, out.n);
    return text ? slice_of(text, out.n) : SLICE_EMPTY;
}
