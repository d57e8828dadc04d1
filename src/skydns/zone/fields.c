#include "skydns/zone/fields.h"

#include <strings.h>

static char *join(struct arena *a, const struct json *list)
{
    size_t n = 0;

    json_each (item, list) {
        if (item->kind != JSON_STR)
            return NULL;
        n += item->text.n + 1;
    }
    char *joined = arena_alloc(a, n + 1), *end = joined;
    if (!joined)
        return NULL;
    json_each (item, list) {
        if (item->text.n)
            end = mempcpy(end, item->text.p, item->text.n);
        *end++ = ',';
    }
    *end = '\0';
    return joined;
}

static bool store(struct arena *a, const struct field *f, const struct json *v, void *to)
{
    switch (f->type) {
    case FIELD_BOOL:
        *(bool *)to = v->truth;
        return v->kind == JSON_BOOL;
    case FIELD_NUMBER:
        return v->kind == JSON_NUM && json_to_i64(v, to) == 0 && *(int64_t *)to >= f->min &&
               *(int64_t *)to <= f->max;
    case FIELD_SLICE:
        *(struct slice *)to = v->text;
        return v->kind == JSON_STR;
    case FIELD_STRING:
        return v->kind == JSON_STR && (*(char **)to = arena_dup(a, v->text.p, v->text.n));
    case FIELD_LIST:
        return v->kind == JSON_ARR && (*(char **)to = join(a, v));
    }
    return false;
}

static int refuse(const struct field *f, struct err *e)
{
    static const char *const expected[] = {[FIELD_BOOL] = "true or false",
                                           [FIELD_SLICE] = "a string",
                                           [FIELD_STRING] = "a string",
                                           [FIELD_LIST] = "an array of strings"};

    if (f->type == FIELD_NUMBER)
        return err_say(e, ERR_MALFORMED, "%s: expected a whole number from %" PRId64 " to %" PRId64,
                       (const char *)f->name.p, f->min, f->max);
    return err_say(e, ERR_MALFORMED, "%s: expected %s", (const char *)f->name.p, expected[f->type]);
}

int fields_read(struct arena *a, struct slice text, const struct field *table, void *target,
                struct err *e)
{
    struct json *object;
    const int r = json_parse_object(a, text, &object, e);

    if (r < 0)
        return r;
    json_each (member, object) {
        const struct field *f = table;
        while (f->name.n &&
               (f->name.n != member->key.n ||
                strncasecmp((const char *)f->name.p, (const char *)member->key.p, f->name.n) != 0))
            f++;
        if (f->name.n && member->kind != JSON_NULL &&
            !store(a, f, member, (char *)target + f->offset))
            return refuse(f, e);
    }
    return 0;
}
