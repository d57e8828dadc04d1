#include "vault/import/objects.h"

struct run {
    const struct import_kind *kind;
    void *ctx;
};

static bool is_directory(const struct import_kind *kind)
{
    return kind->stored[strlen(kind->stored) - 1] == '/';
}

struct slice import_key_below(const struct import_record *record, const char *prefix)
{
    return arena_fmt(record->rq->arena, "%s%.*s", prefix, (int)record->key.n,
                     record->key.n ? (const char *)record->key.p : "");
}

int import_omit_record(const struct import_record *record, const char *dir, const char *why)
{
    struct slice key = import_key_below(record, dir);

    return key.p ? import_omit(record->mount, "%.*s: %s", (int)key.n, (const char *)key.p, why)
                 : -ENOMEM;
}

int import_get_json(struct import_record *record, struct slice key, struct json **ret)
{
    struct slice text;
    int r = import_get(record->mount, record->rq->arena, key, &text);

    if (r < 0)
        return r;
    r = json_parse(record->rq->arena, text, ret, NULL);
    return r == ERR_MALFORMED ? import_damaged(record->mount, key, "it is not JSON") : r;
}

int import_members(struct import_record *record, const char *dir, const struct member *members,
                   struct json **ret)
{
    struct json *stored;
    struct err e = {0};
    int r = import_json(record, &stored);

    if (r < 0)
        return r;
    r = members_convert(record->rq->arena, members, stored, ret, &e);
    return r == ERR_USAGE ? import_omit_record(record, dir, e.msg) : r;
}

static int import_object(struct import_record *whole)
{
    const struct run *run = whole->ctx;
    const struct import_kind *kind = run->kind;
    struct import_record record = *whole;
    struct json *data = NULL;

    record.ctx = run->ctx;
    if (!is_directory(kind))
        record.key = SLICE_EMPTY;
    if (kind->handler)
        return kind->handler(&record);
    if (kind->lower_case && !slice_eq(record.key, arena_lower(record.rq->arena, record.key)))
        return import_omit_record(&record, kind->stored, "its name is not in lower case");
    int r = import_members(&record, kind->stored, kind->members, &data);
    if (r == 0 && kind->adjust)
        r = kind->adjust(&record, data);
    if (r != 0)
        return r;
    return import_write_to(whole, kind->routes, import_key_below(&record, kind->path), data);
}

int import_objects(const struct import_mount *m, const struct import_kind *table, void *ctx)
{
    int r = 0;

    for (const struct import_kind *kind = table; r >= 0 && kind->stored; kind++) {
        struct run run = {kind, ctx};

        if (!kind->members && !kind->handler)
            r = import_ignore(m, kind->stored);
        else if (is_directory(kind))
            r = import_each(m, kind->stored, import_object, &run);
        else
            r = import_one(m, kind->stored, import_object, &run);
    }
    return r;
}
