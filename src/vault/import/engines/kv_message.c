#include "vault/import/engines/kv_message.h"

#include "base/clock.h"
#include "vault/import/source/proto.h"

/* Newer releases of Vault say who made a change: 1 display name, 2 operation, 3 entity id, 4 client
 * id. The result has the form of kv_author, or is NULL. */
static const struct json *read_author(struct arena *a, struct slice message)
{
    struct proto_field f[5];

    if (!message.n || proto_fields(message, f, ARRAY_LEN(f)) < 0)
        return NULL;
    struct slice parts[] = {f[2].bytes, f[1].bytes, f[3].bytes, f[4].bytes};
    return json_strs(a, parts, parts[2].n ? 3 : parts[3].n ? 4 : 2);
}

static int read_version(struct arena *a, struct slice entry, struct kv_version *ret)
{
    struct proto_field pair[3], f[VERSION_FIELDS];

    if (proto_fields(entry, pair, ARRAY_LEN(pair)) < 0 ||
        proto_fields(pair[2].bytes, f, ARRAY_LEN(f)) < 0 || pair[1].value > INT64_MAX)
        return ERR_DATA_DAMAGED;
    *ret = (struct kv_version){.n = (int64_t)pair[1].value,
                               .destroyed = f[VERSION_DESTROYED].value,
                               .created_by = read_author(a, f[VERSION_CREATED_BY].bytes),
                               .deleted_by = read_author(a, f[VERSION_DELETED_BY].bytes)};
    int r = proto_time_ns(f[VERSION_CREATED].bytes, &ret->created_ns);
    return r < 0 ? r : proto_time_ns(f[VERSION_DELETION].bytes, &ret->deletion_ns);
}

static int add_custom(struct arena *a, struct slice entry, struct kv_meta *m)
{
    struct proto_field pair[3];
    int r = proto_fields(entry, pair, ARRAY_LEN(pair));

    if (!m->custom)
        m->custom = json_obj(a);
    json_set(m->custom, pair[1].bytes, json_str(a, pair[2].bytes));
    return r;
}

static int by_number(const void *a, const void *b)
{
    int64_t x = ((const struct kv_version *)a)->n, y = ((const struct kv_version *)b)->n;

    return x < y ? -1 : x > y;
}

static int read_maps(struct arena *a, struct slice message, struct kv_meta *m)
{
    struct proto_field f;
    size_t n = 0;
    int r = 0;

    for (struct slice rest = message; proto_next(&rest, &f) > 0;)
        n += f.number == META_VERSIONS;
    m->versions = arena_alloc(a, n * sizeof *m->versions);
    if (!m->versions)
        return -ENOMEM;
    while (r == 0 && proto_next(&message, &f) > 0)
        if (f.number == META_VERSIONS)
            r = read_version(a, f.bytes, &m->versions[m->nversions++]);
        else if (f.number == META_CUSTOM)
            r = add_custom(a, f.bytes, m);
    qsort(m->versions, m->nversions, sizeof *m->versions, by_number);
    if (m->custom)
        json_sort(m->custom);
    return r;
}

int kv_message_metadata(struct arena *a, struct slice message, struct slice *ret_name,
                        struct kv_meta *ret)
{
    struct proto_field f[META_FIELDS];
    uint64_t delete_after_ns = 0;
    int r = proto_fields(message, f, ARRAY_LEN(f));

    *ret_name = f[META_KEY].bytes.n ? f[META_KEY].bytes : SLICE_LIT("");
    *ret = (struct kv_meta){.current = (int64_t)f[META_CURRENT].value,
                            .oldest = (int64_t)f[META_OLDEST].value,
                            .max_versions = (uint32_t)f[META_MAX_VERSIONS].value,
                            .cas_required = f[META_CAS_REQUIRED].value,
                            .updated_by = read_author(a, f[META_UPDATED_BY].bytes)};
    if (r == 0)
        r = proto_time_ns(f[META_CREATED].bytes, &ret->created_ns);
    if (r == 0)
        r = proto_time_ns(f[META_UPDATED].bytes, &ret->updated_ns);
    if (r == 0)
        r = proto_time_ns(f[META_DELETE_AFTER].bytes, &delete_after_ns);
    ret->delete_after_s = (int64_t)(delete_after_ns / NS_PER_S);
    return r < 0 ? r : read_maps(a, message, ret);
}

struct slice kv_message_name(struct slice message)
{
    struct proto_field f[META_KEY + 1];

    return proto_fields(message, f, ARRAY_LEN(f)) < 0 ? SLICE_EMPTY : f[META_KEY].bytes;
}
