/* What templates ask the store for: after memkv, which confd was built on. */
#include "confd/funcs.h"
#include "template/paths.h"
#include "confd/view.h"

static const char *const pair_fields[] = {"Key", "Value", NULL};
const struct value_type pair_type = {.name = PAIR_TYPE, .fields = pair_fields};

static struct value pair_value(struct arena *a, const struct view_pair *p)
{
    struct value_struct *s = arena_alloc(a, sizeof *s);
    struct value *fields = arena_alloc(a, 2 * sizeof *fields);

    if (!s || !fields)
        return value_none();
    fields[0] = value_public(value_str(p->key));
    fields[1] = value_str(p->value);
    *s = (struct value_struct){&pair_type, fields};
    return value_of_struct(s);
}

static int missing(struct template_call *c)
{
    return template_fail(c, ERR_KEY_NOT_FOUND, "key does not exist: %v", c->args[0]);
}

static int call_exists(struct template_call *c)
{
    c->ret = value_bool(view_get(c->ctx, c->args[0].s) != NULL);
    return 0;
}

static int call_get(struct template_call *c)
{
    const struct view_pair *p = view_get(c->ctx, c->args[0].s);

    if (!p)
        return missing(c);
    c->ret = pair_value(c->arena, p);
    return c->ret.kind == VALUE_NONE ? -ENOBUFS : 0;
}

static int call_getv(struct template_call *c)
{
    const struct view_pair *p = view_get(c->ctx, c->args[0].s);

    if (!p && c->n < 2)
        return missing(c);
    c->ret = p ? value_str(p->value) : c->args[1];
    return 0;
}

/* The pairs that fit a pattern, into a list of n items at most; n becomes their number. */
static int gather(struct template_call *c, const struct view_pair ***ret, size_t *ret_n)
{
    const struct view *v = c->ctx;
    struct slice pattern = c->args[0].s, literal = slice_of(pattern.p, path_literal(pattern));
    size_t from = view_seek(v, literal), end = from;

    *ret_n = 0;
    if (path_match(pattern, SLICE_EMPTY) < 0)
        return template_fail(c, ERR_CONFIG, "syntax error in pattern");
    while (end < v->n && slice_starts(v->pairs[end].key, literal))
        end++;
    *ret = arena_alloc(c->arena, (end - from) * sizeof **ret);
    if (!*ret)
        return -ENOBUFS;
    for (; from < end; from++) {
        int r = path_match(pattern, v->pairs[from].key);
        if (r < 0)
            return template_fail(c, ERR_CONFIG, "syntax error in pattern");
        if (r > 0)
            (*ret)[(*ret_n)++] = &v->pairs[from];
    }
    return 0;
}

static int call_gets(struct template_call *c)
{
    const struct view_pair **found;
    size_t n;
    int r = gather(c, &found, &n);
    struct value_list *l = r == 0 ? value_list_new(c->arena, PAIR_TYPE, n) : NULL;

    if (!l)
        return r < 0 ? r : -ENOBUFS;
    l->name = "memkv.KVPairs";
    for (size_t i = 0; i < n; i++) {
        l->items[i] = pair_value(c->arena, found[i]);
        if (l->items[i].kind == VALUE_NONE)
            return -ENOBUFS;
    }
    c->ret = value_of_list(l);
    return 0;
}

static int by_text(const void *a, const void *b)
{
    const struct value *x = a, *y = b;

    return slice_cmp(x->s, y->s);
}

static int call_getvs(struct template_call *c)
{
    const struct view_pair **found;
    size_t n;
    int r = gather(c, &found, &n);
    struct value_list *l = r == 0 ? value_list_new(c->arena, "string", n) : NULL;

    if (!l)
        return r < 0 ? r : -ENOBUFS;
    for (size_t i = 0; i < n; i++)
        l->items[i] = value_str(found[i]->value);
    if (n)
        qsort(l->items, n, sizeof *l->items, by_text);
    c->ret = value_of_list(l);
    return 0;
}

/* The names of a set, in their order. */
static int return_names(struct template_call *c, const struct value_map *set)
{
    struct value_list *l = value_list_new(c->arena, "string", set->n);

    if (!l)
        return -ENOBUFS;
    for (size_t i = 0; i < set->n; i++)
        l->items[i] = value_public(value_str(value_map_at(set, i)->key));
    c->ret = value_of_list(l);
    return 0;
}

/* What stands in a folder: names one level below it, folders among them or alone. Of "/" ls gives
 * only keys and lsdir nothing, as memkv has it. A key lists its own name, unless the argument ends
 * with a slash. */
static int list(struct template_call *c, bool folders)
{
    const struct view *v = c->ctx;
    struct value_map *set = value_map_new(c->arena, VALUE_ANY);
    struct slice dir = path_clean(c->arena, c->args[0].s);
    bool root = slice_eq_str(dir, "/");
    int r = set && dir.p ? 0 : -ENOBUFS;

    for (size_t i = r == 0 ? view_seek(v, dir) : v->n;
         i < v->n && r == 0 && slice_starts(v->pairs[i].key, dir); i++) {
        struct slice rest = slice_skip(v->pairs[i].key, dir.n);
        if (rest.n == 0) {
            if (!folders && slice_eq(dir, c->args[0].s))
                r = value_map_set(c->arena, set, path_base(dir), value_none());
            continue;
        }
        if (!root && rest.p[0] != '/')
            continue; /* "/ab" is not below "/a" */
        rest = slice_skip(rest, !root);
        const uint8_t *slash = memchr(rest.p, '/', rest.n);
        if (root ? slash || folders : folders && !slash)
            continue;
        rest.n = slash ? (size_t)(slash - rest.p) : rest.n;
        r = value_map_set(c->arena, set, rest, value_none());
    }
    return r < 0 ? r : return_names(c, set);
}

static int call_ls(struct template_call *c)
{
    return list(c, false);
}

static int call_lsdir(struct template_call *c)
{
    return list(c, true);
}

const struct template_func view_funcs[] = {
    {"exists", "string", call_exists}, {"get", "string", call_get},
    {"gets", "string", call_gets},     {"getv", "string,...string", call_getv},
    {"getvs", "string", call_getvs},   {"ls", "string", call_ls},
    {"lsdir", "string", call_lsdir},   {NULL},
};
