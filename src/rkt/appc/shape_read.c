#include "rkt/appc/shape.h"

#include <stdarg.h>
#include <stdio.h>

static void place_text(const struct place *at, char *out, size_t room)
{
    if (at->up)
        place_text(at->up, out, room);
    size_t n = strlen(out);
    if (at->key)
        snprintf(out + n, room - n, "%s%s", n ? "." : "", at->key);
    else if (at->up)
        snprintf(out + n, room - n, "[%zu]", at->index);
}

int shape_fail(const struct reader *rd, const struct place *at, const char *fmt, ...)
{
    char text[512], where[256] = "";
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    place_text(at, where, sizeof where);
    return err_set(rd->e, ERR_MALFORMED, "%s%s%s", where, *where ? ": " : "", text);
}

static int too_large(const struct reader *rd)
{
    return err_set(rd->e, ERR_LIMIT, "the manifest is too large");
}

static const char *const kind_words[] = {
    [JSON_NULL] = "null",    [JSON_BOOL] = "a boolean", [JSON_NUM] = "a number",
    [JSON_STR] = "a string", [JSON_ARR] = "a list",     [JSON_OBJ] = "an object",
    [JSON_RAW] = "raw text",
};

static int expect(const struct reader *rd, const struct place *at, const struct json *v,
                  enum json_kind kind)
{
    if (v->kind == kind)
        return 0;
    return shape_fail(rd, at, "expected %s, found %s", kind_words[kind], kind_words[v->kind]);
}

static int expect_list(const struct reader *rd, const struct place *at, const struct json *v)
{
    int r = expect(rd, at, v, JSON_ARR);

    if (r == 0 && v->n > SHAPE_ITEMS_MAX)
        return shape_fail(rd, at, "%zu items, at most %d are allowed", v->n, SHAPE_ITEMS_MAX);
    return r;
}

int shape_read_str(const struct reader *rd, const struct place *at, const struct json *v,
                   const char **ret)
{
    int r = expect(rd, at, v, JSON_STR);

    if (r < 0)
        return r;
    if (v->text.n && memchr(v->text.p, 0, v->text.n))
        return shape_fail(rd, at, "has a NUL character in it");
    *ret = arena_dup(rd->a, v->text.p, v->text.n);
    return *ret ? 0 : too_large(rd);
}

int shape_read_strs(const struct reader *rd, const struct place *at, const struct json *v,
                    const char ***ret)
{
    int r = expect_list(rd, at, v);
    const char **strs = r < 0 ? NULL : arena_alloc(rd->a, (v->n + 1) * sizeof(*strs));
    struct place item = {.up = at};

    if (!strs)
        return r < 0 ? r : too_large(rd);
    json_each (it, v) {
        r = shape_read_str(rd, &item, it, &strs[item.index]);
        if (r < 0)
            return r;
        item.index++;
    }
    strs[item.index] = NULL;
    *ret = strs;
    return 0;
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Whether the strings at that offset of n structs differ. */
static int check_unique(const struct reader *rd, const struct place *at, const void *items,
                        size_t n, size_t size, size_t offset)
{
    const char **names = n > 1 ? arena_alloc(rd->a, n * sizeof(*names)) : NULL;

    if (n < 2)
        return 0;
    if (!names)
        return too_large(rd);
    for (size_t i = 0; i < n; i++)
        memcpy(&names[i], (const char *)items + i * size + offset, sizeof names[i]);
    qsort(names, n, sizeof(*names), by_text);
    for (size_t i = 1; i < n; i++)
        if (strcmp(names[i - 1], names[i]) == 0)
            return shape_fail(rd, at, "\"%s\" is there more than once", names[i]);
    return 0;
}

static int check_text(const struct reader *rd, const struct place *at, const struct member *m,
                      const char *text)
{
    const char *expected = m->expected ? m->expected(slice_str(text)) : NULL;

    return expected ? shape_fail(rd, at, "expected %s, found \"%s\"", expected, text) : 0;
}

static int read_number(const struct reader *rd, const struct place *at, const struct member *m,
                       const struct json *v, uint64_t *ret)
{
    uint64_t most = m->max ? m->max : m->kind == M_U64 ? INT64_MAX : UINT32_MAX;
    int64_t n = 0;
    int r = expect(rd, at, v, JSON_NUM);

    if (r < 0)
        return r;
    if (json_to_i64(v, &n) < 0 || n < 0 || (uint64_t)n < m->min || (uint64_t)n > most)
        return shape_fail(rd, at, "expected a whole number from %llu to %llu",
                          (unsigned long long)m->min, (unsigned long long)most);
    *ret = (uint64_t)n;
    return 0;
}

static int read_u32s(const struct reader *rd, const struct place *at, const struct member *m,
                     const struct json *v, uint32_t **ret, size_t *ret_n)
{
    int r = expect_list(rd, at, v);
    uint32_t *numbers = r < 0 ? NULL : arena_alloc(rd->a, (v->n + 1) * sizeof(*numbers));
    struct place item = {.up = at};
    uint64_t n = 0;

    if (!numbers)
        return r < 0 ? r : too_large(rd);
    json_each (it, v) {
        r = read_number(rd, &item, m, it, &n);
        if (r < 0)
            return r;
        numbers[item.index++] = (uint32_t)n;
    }
    *ret = v->n ? numbers : NULL;
    *ret_n = v->n;
    return 0;
}

static int read_octal(const struct reader *rd, const struct place *at, const struct json *v,
                      uint32_t *ret)
{
    const char *text = NULL;
    char *end;
    int r = shape_read_str(rd, at, v, &text);

    if (r < 0)
        return r;
    unsigned long mode = strtoul(text, &end, 8);
    if (*text < '0' || *text > '7' || *end || mode > 07777)
        return shape_fail(rd, at, "expected a mode like \"0755\", found \"%s\"", text);
    *ret = (uint32_t)mode;
    return 0;
}

static int read_pair(const struct reader *rd, const struct place *at, const struct member *m,
                     const struct json *v, struct ac_pair *ret)
{
    struct place name = {at, "name", 0}, value = {at, "value", 0};
    const struct json *n = go_member(v, "name"), *t = go_member(v, "value");
    int r = expect(rd, at, v, JSON_OBJ);

    if (r == 0 && !n)
        return shape_fail(rd, &name, "is missing");
    if (r == 0)
        r = shape_read_str(rd, &name, n, &ret->name);
    if (r == 0)
        r = check_text(rd, &name, m, ret->name);
    ret->value = "";
    return r == 0 && t ? shape_read_str(rd, &value, t, &ret->value) : r;
}

static int read_pairs(const struct reader *rd, const struct place *at, const struct member *m,
                      const struct json *v, struct ac_pairs *ret)
{
    int r = expect_list(rd, at, v);
    struct ac_pair *pairs = r < 0 ? NULL : arena_alloc(rd->a, v->n * sizeof(*pairs));
    struct place item = {.up = at};

    if (!pairs)
        return r < 0 ? r : too_large(rd);
    json_each (it, v) {
        r = read_pair(rd, &item, m, it, &pairs[item.index]);
        if (r < 0)
            return r;
        item.index++;
    }
    *ret = (struct ac_pairs){v->n ? pairs : NULL, v->n};
    return check_unique(rd, at, pairs, v->n, sizeof(*pairs), offsetof(struct ac_pair, name));
}

static int read_map(const struct reader *rd, const struct place *at, const struct json *v,
                    struct ac_pairs *ret)
{
    int r = expect(rd, at, v, JSON_OBJ);
    struct ac_pair *pairs = r < 0 ? NULL : arena_alloc(rd->a, v->n * sizeof(*pairs));
    size_t i = 0;

    if (!pairs)
        return r < 0 ? r : too_large(rd);
    json_each (it, v) {
        struct json key = {.kind = JSON_STR, .text = it->key};
        r = shape_read_str(rd, at, &key, &pairs[i].name);
        struct place member = {at, pairs[i].name, 0};
        if (r == 0)
            r = shape_read_str(rd, &member, it, &pairs[i].value);
        if (r < 0)
            return r;
        i++;
    }
    *ret = (struct ac_pairs){i ? pairs : NULL, i};
    return check_unique(rd, at, pairs, i, sizeof(*pairs), offsetof(struct ac_pair, name));
}

static int read_list(const struct reader *rd, const struct place *at, const struct shape *of,
                     const struct json *v, void **ret, size_t *ret_n)
{
    int r = expect_list(rd, at, v);
    char *items = r < 0 ? NULL : arena_alloc(rd->a, v->n * of->size);
    struct place item = {.up = at};

    if (!items)
        return r < 0 ? r : too_large(rd);
    memset(items, 0, v->n * of->size);
    json_each (it, v) {
        r = shape_read(rd, &item, of, it, items + item.index * of->size);
        if (r < 0)
            return r;
        item.index++;
    }
    *ret = v->n ? items : NULL;
    *ret_n = v->n;
    return of->unique ? check_unique(rd, at, items, v->n, of->size, of->unique - 1) : 0;
}

static int read_obj(const struct reader *rd, const struct place *at, const struct shape *of,
                    const struct json *v, void **ret)
{
    void *target = arena_alloc(rd->a, of->size);

    if (!target)
        return too_large(rd);
    memset(target, 0, of->size);
    *ret = target;
    return shape_read(rd, at, of, v, target);
}

static int read_text(const struct reader *rd, const struct place *at, const struct member *m,
                     const struct json *v, const char **ret)
{
    int r = shape_read_str(rd, at, v, ret);

    if (r < 0)
        return r;
    if (m->kind == M_FIXED && strcmp(*ret, m->fixed) != 0)
        return shape_fail(rd, at, "expected \"%s\", found \"%s\"", m->fixed, *ret);
    return check_text(rd, at, m, *ret);
}

/* One member that is there. */
static int read_member(const struct reader *rd, const struct place *at, const struct member *m,
                       const struct json *v, char *target)
{
    void *to = target + m->at, *to_n = target + m->n_at;
    const char *unused;
    uint64_t n = 0;
    int r = 0;

    switch (m->kind) {
    case M_FIXED:
        return read_text(rd, at, m, v, &unused);
    case M_STR:
        return read_text(rd, at, m, v, to);
    case M_BOOL:
        r = expect(rd, at, v, JSON_BOOL);
        *(bool *)to = v->truth;
        return r;
    case M_U32:
        r = read_number(rd, at, m, v, &n);
        *(uint32_t *)to = (uint32_t)n;
        return r;
    case M_U64:
        return read_number(rd, at, m, v, to);
    case M_OCTAL:
        return read_octal(rd, at, v, to);
    case M_STRS:
        return shape_read_strs(rd, at, v, to);
    case M_U32S:
        return read_u32s(rd, at, m, v, to, to_n);
    case M_PAIRS:
        return read_pairs(rd, at, m, v, to);
    case M_MAP:
        return read_map(rd, at, v, to);
    case M_INSIDE:
        return shape_read(rd, at, m->of, v, target);
    case M_OBJ:
        return read_obj(rd, at, m->of, v, to);
    case M_LIST:
        return read_list(rd, at, m->of, v, to, to_n);
    case M_JSON:
        *(struct json **)to = json_clone(rd->a, v);
        return *(struct json **)to ? 0 : too_large(rd);
    case M_CUSTOM:
        return m->read(rd, at, v, target);
    case M_END:
        break;
    }
    assert(!"a member without a kind");
    return ERR_INTERNAL;
}

/* To Go an empty text is one that is not there. */
static bool is_left_empty(const struct member *m, const struct json *v)
{
    return m->kind == M_STR && !(m->rules & MUST) && v->kind == JSON_STR && v->text.n == 0;
}

int shape_read(const struct reader *rd, const struct place *at, const struct shape *shape,
               const struct json *v, void *target)
{
    int r = expect(rd, at, v, JSON_OBJ);

    if (r == 0 && shape->defaults)
        shape->defaults(target);
    for (const struct member *m = shape->members; r == 0 && m->kind != M_END; m++) {
        struct place member = {at, m->key, 0};
        const struct json *value = go_member(v, m->key);
        if (value && !is_left_empty(m, value)) {
            r = read_member(rd, &member, m, value, target);
            if (m->given)
                *((bool *)target + m->given) = true;
        } else if (m->rules & MUST) {
            r = shape_fail(rd, &member, "is missing");
        }
    }
    return r == 0 && shape->check ? shape->check(rd, at, target) : r;
}
