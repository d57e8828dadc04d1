#include "rkt/net/member.h"

#include <strings.h>

#include "wire/json/go_member.h"

struct json *member(const struct json *obj, const char *key)
{
    return go_member(obj, key);
}

static struct slice text_of(const struct json *v)
{
    return v && v->kind == JSON_STR ? v->text : SLICE_EMPTY;
}

struct slice member_str(const struct json *obj, const char *key)
{
    return text_of(member(obj, key));
}

static const char *cstr(struct arena *a, struct slice text)
{
    if (text.n == 0 || memchr(text.p, 0, text.n))
        return "";
    const char *copy = arena_dup(a, text.p, text.n);
    return copy ? copy : "";
}

const char *member_cstr(struct arena *a, const struct json *obj, const char *key)
{
    return cstr(a, member_str(obj, key));
}

bool member_bool(const struct json *obj, const char *key, bool def)
{
    const struct json *v = member(obj, key);

    return v && v->kind == JSON_BOOL ? v->truth : def;
}

int member_int(const struct json *obj, const char *key, int64_t min, int64_t max, int64_t *ret)
{
    const struct json *v = member(obj, key);
    int64_t n;

    if (!v)
        return 1;
    if (json_to_i64(v, &n) < 0 || n < min || n > max)
        return -EINVAL;
    *ret = n;
    return 0;
}

const char *const *member_strs(struct arena *a, const struct json *obj, const char *key)
{
    const struct json *list = member(obj, key);
    size_t n = 0;

    if (!list || list->kind != JSON_ARR || list->n == 0)
        return NULL;
    const char **v = arena_alloc(a, (list->n + 1) * sizeof(*v));
    if (!v)
        return NULL;
    json_each (it, list)
        if (it->kind == JSON_STR)
            v[n++] = cstr(a, it->text);
    v[n] = NULL;
    return n ? v : NULL;
}
