#include "vault/token/token_record.h"

static void put_str(struct arena *a, struct json *o, const char *key, struct slice s)
{
    if (s.n)
        json_set_cstr(o, key, json_str(a, s));
}

static void put_num(struct arena *a, struct json *o, const char *key, int64_t v)
{
    if (v)
        json_set_cstr(o, key, json_i64(a, v));
}

static void put_list(struct arena *a, struct json *o, const char *key, const struct slice *v,
                     size_t n)
{
    if (n)
        json_set_cstr(o, key, json_strs(a, v, n));
}

/* Member names, types and places are one table for both directions. */
static const struct {
    const char *name;
    size_t offset;
} strings[] =
    {
        {"id", offsetof(struct token, id)},
        {"accessor", offsetof(struct token, accessor)},
        {"parent", offsetof(struct token, parent)},
        {"path", offsetof(struct token, path)},
        {"mount", offsetof(struct token, mount_path)},
        {"display_name", offsetof(struct token, display_name)},
        {"entity_id", offsetof(struct token, entity_id)},
        {"role", offsetof(struct token, role)},
        {"lease_id", offsetof(struct token, lease_id)},
},
  numbers[] = {
      {"created_ns", offsetof(struct token, created_ns)},
      {"expires_ns", offsetof(struct token, expires_ns)},
      {"ttl_s", offsetof(struct token, ttl_s)},
      {"explicit_max_ttl_s", offsetof(struct token, explicit_max_ttl_s)},
      {"period_s", offsetof(struct token, period_s)},
      {"max_ttl_s", offsetof(struct token, max_ttl_s)},
      {"num_uses", offsetof(struct token, num_uses)},
      {"renewed_ns", offsetof(struct token, last_renewal_ns)},
};

static const void *at(const struct token *t, size_t offset)
{
    return (const char *)t + offset;
}

struct slice token_record_encode(struct arena *a, const struct token *t)
{
    struct json *o = json_obj(a);

    for (size_t i = 0; i < ARRAY_LEN(strings); i++)
        put_str(a, o, strings[i].name, *(const struct slice *)at(t, strings[i].offset));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        put_num(a, o, numbers[i].name, *(const int64_t *)at(t, numbers[i].offset));
    put_list(a, o, "policies", t->policies, t->npolicies);
    put_list(a, o, "bound_cidrs", t->bound_cidrs, t->nbound_cidrs);
    if (t->meta)
        json_set_cstr(o, "meta", json_clone(a, t->meta));
    if (t->auth_internal)
        json_set_cstr(o, "internal", json_clone(a, t->auth_internal));
    if (t->renewable)
        json_set_cstr(o, "renewable", json_bool(a, true));
    return arena_failed(a) ? SLICE_EMPTY : json_text(a, o);
}

static struct slice keep(struct arena *a, struct slice s)
{
    return s.n ? slice_of(arena_dup(a, s.p, s.n), s.n) : SLICE_EMPTY;
}

static int take_list(struct arena *a, const struct json *from, struct slice **ret, size_t *ret_n)
{
    size_t n = 0;

    if (!from)
        return 0;
    if (from->kind != JSON_ARR)
        return ERR_MALFORMED;
    *ret = arena_alloc(a, (from->n + 1) * sizeof **ret);
    if (!*ret)
        return -ENOMEM;
    json_each (it, from) {
        if (it->kind != JSON_STR)
            return ERR_MALFORMED;
        (*ret)[n++] = keep(a, it->text);
    }
    *ret_n = n;
    return 0;
}

static int take_object(struct arena *a, const struct json *from, struct json **ret)
{
    *ret = NULL;
    if (!from)
        return 0;
    if (from->kind != JSON_OBJ)
        return ERR_MALFORMED;
    *ret = json_clone(a, from);
    return 0;
}

static int take_members(struct arena *a, const struct json *o, struct token *t)
{
    for (size_t i = 0; i < ARRAY_LEN(strings); i++) {
        struct slice *to = (struct slice *)(void *)((char *)t + strings[i].offset);
        *to = keep(a, json_get_str(o, strings[i].name));
    }
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        int64_t *to = (int64_t *)(void *)((char *)t + numbers[i].offset);
        const struct json *v = json_get(o, numbers[i].name);
        if (v && json_to_i64(v, to) < 0)
            return ERR_MALFORMED;
    }
    t->renewable = json_get_bool(o, "renewable", false);
    int r = take_list(a, json_get(o, "policies"), &t->policies, &t->npolicies);
    if (r == 0)
        r = take_list(a, json_get(o, "bound_cidrs"), &t->bound_cidrs, &t->nbound_cidrs);
    if (r == 0)
        r = take_object(a, json_get(o, "meta"), &t->meta);
    if (r == 0)
        r = take_object(a, json_get(o, "internal"), &t->auth_internal);
    return r;
}

int token_record_decode(struct arena *a, struct slice text, struct token *ret)
{
    struct arena tree;
    struct json *o;

    *ret = (struct token){0};
    arena_init(&tree, REQUEST_ARENA_BYTES);
    int r = json_parse_object(&tree, text, &o, NULL);
    if (r == 0)
        r = take_members(a, o, ret);
    if (r == 0 && arena_failed(a))
        r = -ENOMEM;
    /* Times and lengths before 1970 or below zero would pass for endless ones. */
    if (r == 0 && ((int64_t)ret->created_ns < 0 || (int64_t)ret->expires_ns < 0 || ret->ttl_s < 0))
        r = ERR_MALFORMED;
    arena_deinit(&tree);
    return r;
}
