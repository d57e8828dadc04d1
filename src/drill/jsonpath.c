#include "drill/jsonpath.h"

#include <ctype.h>

struct step {
    enum { BY_NAME, BY_INDEX, ALL } by;
    struct slice name;
    int64_t index;
    bool descend;
};

static bool take(struct slice *text, const char *prefix)
{
    if (!slice_starts(*text, slice_str(prefix)))
        return false;
    *text = slice_skip(*text, strlen(prefix));
    return true;
}

static bool parse_brackets(struct slice *path, struct step *s)
{
    if (take(path, "*")) {
        s->by = ALL;
    } else if (path->n && (path->p[0] == '"' || path->p[0] == '\'')) {
        const uint8_t *end = memchr(path->p + 1, path->p[0], path->n - 1);

        if (!end)
            return false;
        s->name = slice_of(path->p + 1, (size_t)(end - path->p) - 1);
        *path = slice_skip(*path, s->name.n + 2);
        if (memchr(s->name.p, '\\', s->name.n))
            return false;
    } else {
        int sign = take(path, "-") ? -1 : 1, digits = 0;

        s->by = BY_INDEX;
        for (; path->n && isdigit(path->p[0]) && digits < 9; *path = slice_skip(*path, 1), digits++)
            s->index = s->index * 10 + (int64_t)sign * (path->p[0] - '0');
        if (!digits)
            return false;
    }
    return take(path, "]");
}

static bool parse_step(struct slice *path, struct step *s)
{
    size_t n = 0;
    bool dot;

    *s = (struct step){.descend = take(path, "..")};
    dot = s->descend || take(path, ".");
    if (take(path, "["))
        return parse_brackets(path, s);
    if (dot && take(path, "*")) {
        s->by = ALL;
        return true;
    }
    while (n < path->n &&
           (isalnum(path->p[n]) || path->p[n] == '_' || path->p[n] == '-' || path->p[n] > 127))
        n++;
    s->name = slice_of(path->p, n);
    *path = slice_skip(*path, n);
    return dot && n;
}

static void add_view(struct arena *a, struct json *list, const struct json *v)
{
    struct json *view = arena_dup(a, v, sizeof *v);

    if (view)
        view->next = NULL;
    json_add(list, view);
}

static void apply_step(struct arena *a, const struct step *s, const struct json *v,
                       struct json *found)
{
    int64_t i = 0, wanted = s->index < 0 ? s->index + (int64_t)v->n : s->index;

    json_each (item, v) {
        if (s->by == ALL || (s->by == BY_INDEX && v->kind == JSON_ARR && i == wanted) ||
            (s->by == BY_NAME && v->kind == JSON_OBJ && slice_eq(item->key, s->name)))
            add_view(a, found, item);
        i++;
    }
    for (const struct json *item = v->first; item && s->descend && !arena_failed(a);
         item = item->next)
        apply_step(a, s, item, found);
}

int jsonpath_select(struct arena *a, struct slice path, const struct json *root, struct json **ret,
                    struct err *e)
{
    struct json *found = json_arr(a);

    path = slice_trim(path, " \t\r\n");
    if (!take(&path, "$"))
        return err_say(e, ERR_CONFIG, "a JSON path begins with $");
    if (root)
        add_view(a, found, root);
    while (path.n) {
        const struct json *before = found;
        struct step step;

        if (!parse_step(&path, &step))
            return err_say(e, ERR_CONFIG,
                           "a JSON path may have .name, [\"name\"], [N], [*] and ..name; filters, "
                           "slices and unions are not supported");
        found = json_arr(a);
        json_each (v, before)
            apply_step(a, &step, v, found);
    }
    *ret = found;
    return arena_failed(a) ? err_say(e, ERR_LIMIT, "the JSON path selects too much") : 0;
}
