#include "plan/secrets.h"

struct json *mark_first(struct json *value, struct json *marks)
{
    if (value->kind == JSON_OBJ)
        json_sort(value);
    if (!marks || marks->kind != value->kind)
        return NULL;
    if (marks->kind == JSON_OBJ)
        json_sort(marks);
    return marks->first;
}

struct json *mark_next(const struct json *value, const struct json *child, struct json **cursor)
{
    const bool by_key = value->kind == JSON_OBJ;

    while (by_key && *cursor && slice_cmp((*cursor)->key, child->key) < 0)
        *cursor = (*cursor)->next;
    struct json *marks = *cursor;
    if (!marks || (by_key && !slice_eq(marks->key, child->key)))
        return NULL;
    *cursor = marks->next;
    return marks;
}

/* The plan is walked twice: first to count, while the arrays are NULL, and then to fill them. */
static void add_all(struct secrets *s, const struct json *v)
{
    if (!v)
        return;
    if ((v->kind == JSON_STR || v->kind == JSON_NUM) && v->text.n) {
        const bool searched = v->text.n >= SECRET_SEARCHED_MIN;
        struct slice *list = searched ? s->searched : s->exact;
        const size_t i = searched ? s->nsearched++ : s->nexact++;
        if (list)
            list[i] = v->text;
    }
    json_each (child, v)
        add_all(s, child);
}

static void add_marked(struct secrets *s, struct json *v, struct json *marks)
{
    if (mark_is_set(marks))
        add_all(s, v);
    if (!v || !marks || !marks->n)
        return;
    struct json *cursor = mark_first(v, marks);
    json_each (child, v)
        add_marked(s, child, mark_next(v, child, &cursor));
}

static void add_change(struct secrets *s, const struct json *change)
{
    add_marked(s, json_get(change, "before"), json_get(change, "before_sensitive"));
    add_marked(s, json_get(change, "after"), json_get(change, "after_sensitive"));
}

static void add_module(struct secrets *s, const struct json *module)
{
    json_each (resource, json_get(module, "resources"))
        add_marked(s, json_get(resource, "values"), json_get(resource, "sensitive_values"));
    json_each (child, json_get(module, "child_modules"))
        add_module(s, child);
}

static void add_values(struct secrets *s, const struct json *values)
{
    json_each (output, json_get(values, "outputs"))
        add_marked(s, json_get(output, "value"), json_get(output, "sensitive"));
    add_module(s, json_get(values, "root_module"));
}

static void add_plan(struct secrets *s, const struct json *plan)
{
    const struct json *root = json_get(json_get(plan, "configuration"), "root_module");

    json_each (variable, json_get(root, "variables"))
        if (json_get_bool(variable, "sensitive", false))
            add_all(s, json_get_slice(json_get(plan, "variables"), variable->key));
    json_each (resource, json_get(plan, "resource_changes"))
        add_change(s, json_get(resource, "change"));
    json_each (resource, json_get(plan, "resource_drift"))
        add_change(s, json_get(resource, "change"));
    json_each (output, json_get(plan, "output_changes"))
        add_change(s, output);
    add_values(s, json_get(plan, "planned_values"));
    add_values(s, json_get(json_get(plan, "prior_state"), "values"));
}

static int compare(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static size_t pair_at(const uint8_t *p)
{
    return (size_t)p[0] << 8 | p[1];
}

int secrets_collect(struct arena *a, struct json *plan, struct secrets *ret)
{
    struct secrets counted = {0};
    size_t n = 0;

    add_plan(&counted, plan);
    *ret = (struct secrets){arena_alloc(a, counted.nsearched * sizeof(struct slice)),
                            arena_alloc(a, counted.nexact * sizeof(struct slice))};
    if (!ret->searched || !ret->exact)
        return -ENOMEM;
    add_plan(ret, plan);
    assert(ret->nsearched == counted.nsearched && ret->nexact == counted.nexact);
    qsort(ret->exact, ret->nexact, sizeof(struct slice), compare);
    qsort(ret->searched, ret->nsearched, sizeof(struct slice), compare);
    /* A secret that begins with another is found by that one. Without it, at most one secret can
     * be the beginning of a text, and a binary search finds it. */
    for (size_t i = 0; i < ret->nsearched; i++) {
        if (n && slice_starts(ret->searched[i], ret->searched[n - 1]))
            continue;
        const size_t pair = pair_at(ret->searched[i].p);
        ret->first_pairs[pair / 8] |= (uint8_t)(1u << pair % 8);
        ret->searched[n++] = ret->searched[i];
    }
    ret->nsearched = n;
    return 0;
}

static int compare_beginning(const void *text, const void *secret)
{
    return slice_starts(*(const struct slice *)text, *(const struct slice *)secret)
               ? 0
               : compare(text, secret);
}

bool secrets_occur_in(const struct secrets *s, struct slice text)
{
    if (text.n < SECRET_SEARCHED_MIN)
        return bsearch(&text, s->exact, s->nexact, sizeof text, compare) != NULL;
    for (; text.n >= SECRET_SEARCHED_MIN; text = slice_skip(text, 1)) {
        const size_t pair = pair_at(text.p);
        if (s->first_pairs[pair / 8] & 1u << pair % 8 &&
            bsearch(&text, s->searched, s->nsearched, sizeof text, compare_beginning))
            return true;
    }
    return false;
}
