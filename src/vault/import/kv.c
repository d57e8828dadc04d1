/* kv: imports both versions of the key/value engine. */
#include "vault/engine/kv.h"

#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/import/importers.h"
#include "vault/import/proto.h"

/* Our keys are paths of limited length, where Vault's depend on its backend. */
static bool name_fits(const struct request *rq, struct slice name, struct slice longest_key)
{
    return name.n && name.p[0] != '/' && name.p[name.n - 1] != '/' && !memchr(name.p, 0, name.n) &&
           !memmem(name.p, name.n, "//", 2) && rq->view.prefix.n + longest_key.n <= STORE_KEY_MAX;
}

static int omit_name(const struct import_record *record, struct slice name)
{
    return import_omit(record->mount, "%.*s: the name is too long, or has an empty part",
                       (int)name.n, (const char *)name.p);
}

/* The text goes into responses as it is, so it has to be a JSON object. 0 or IMPORT_OMITTED. */
static int check_secret(const struct import_record *record, struct slice name, struct slice *text)
{
    struct arena *a = record->rq->arena, mark = *a;
    struct json *tree;

    *text = slice_trim(*text, " \t\r\n");
    bool valid = text->n <= STORE_VALUE_MAX - BARRIER_OVERHEAD &&
                 json_parse(a, *text, &tree, NULL) == 0 && tree->kind == JSON_OBJ;
    arena_rewind(a, &mark);
    return valid ? 0
                 : import_omit(record->mount,
                               "%.*s: the value is too large, nested too deeply, or no JSON object",
                               (int)name.n, (const char *)name.p);
}

static int import_v1_secret(struct import_record *record)
{
    const struct view *view = &record->rq->view;
    struct slice name = record->key, text = record->value;
    struct slice key = view_keyf(view, "data/%.*s", (int)name.n, (const char *)name.p);

    if (!name_fits(record->rq, name, key))
        return omit_name(record, name);
    int r = check_secret(record, name, &text);
    return r != 0 ? r : view_put(view, key, text);
}

/*
 * Version 2. The mount that these functions get has the directory of its backend_aware_uuid as its
 * storage.
 */

enum {
    META_KEY = 1,
    META_VERSIONS,
    META_CURRENT,
    META_OLDEST,
    META_CREATED,
    META_UPDATED,
    META_MAX_VERSIONS,
    META_CAS_REQUIRED,
    META_DELETE_AFTER,
    META_CUSTOM,
    META_UPDATED_BY,
    META_FIELDS
};
enum {
    VERSION_CREATED = 1,
    VERSION_DELETION,
    VERSION_DESTROYED,
    VERSION_CREATED_BY,
    VERSION_DELETED_BY,
    VERSION_FIELDS
};

static int import_v2_config(struct import_record *record)
{
    struct arena *a = record->rq->arena;
    struct json *data = json_obj(a);
    struct proto_field f[4];
    uint64_t delete_after_ns;

    if (proto_fields(record->value, f, ARRAY_LEN(f)) < 0 ||
        proto_time_ns(f[3].bytes, &delete_after_ns) < 0)
        return import_damaged(record->mount, record->key, "it is no protobuf message");
    json_set_cstr(data, "max_versions", json_i64(a, (int64_t)f[1].value));
    json_set_cstr(data, "cas_required", json_bool(a, f[2].value));
    json_set_cstr(data, "delete_version_after", json_i64(a, (int64_t)(delete_after_ns / NS_PER_S)));
    return import_write(record, SLICE_LIT("config"), data);
}

static int read_version(struct slice entry, struct kv_version *ret)
{
    struct proto_field pair[3], f[VERSION_FIELDS];

    if (proto_fields(entry, pair, ARRAY_LEN(pair)) < 0 ||
        proto_fields(pair[2].bytes, f, ARRAY_LEN(f)) < 0 || pair[1].value > INT64_MAX)
        return ERR_DATA_DAMAGED;
    *ret =
        (struct kv_version){.n = (int64_t)pair[1].value, .destroyed = f[VERSION_DESTROYED].value};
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
            r = read_version(f.bytes, &m->versions[m->nversions++]);
        else if (f.number == META_CUSTOM)
            r = add_custom(a, f.bytes, m);
    qsort(m->versions, m->nversions, sizeof *m->versions, by_number);
    if (m->custom)
        json_sort(m->custom);
    return r;
}

static int read_metadata(struct arena *a, struct slice message, struct slice *ret_name,
                         struct kv_meta *ret)
{
    struct proto_field f[META_FIELDS];
    uint64_t delete_after_ns = 0;
    int r = proto_fields(message, f, ARRAY_LEN(f));

    *ret_name = f[META_KEY].bytes.n ? f[META_KEY].bytes : SLICE_LIT("");
    *ret = (struct kv_meta){.current = (int64_t)f[META_CURRENT].value,
                            .oldest = (int64_t)f[META_OLDEST].value,
                            .max_versions = (uint32_t)f[META_MAX_VERSIONS].value,
                            .cas_required = f[META_CAS_REQUIRED].value};
    if (r == 0)
        r = proto_time_ns(f[META_CREATED].bytes, &ret->created_ns);
    if (r == 0)
        r = proto_time_ns(f[META_UPDATED].bytes, &ret->updated_ns);
    if (r == 0)
        r = proto_time_ns(f[META_DELETE_AFTER].bytes, &delete_after_ns);
    ret->delete_after_s = (int64_t)(delete_after_ns / NS_PER_S);
    return r < 0 ? r : read_maps(a, message, ret);
}

static struct slice version_key(struct arena *a, struct slice salt, struct slice name, int64_t n)
{
    uint8_t sum[SHA256_BYTES];
    char hex[2 * SHA256_BYTES];

    sha256(arena_fmt(a, "%.*s%.*s|%" PRId64, (int)salt.n, (const char *)salt.p, (int)name.n,
                     (const char *)name.p, n),
           sum);
    hex_encode(sum, sizeof sum, hex);
    return arena_fmt(a, "versions/%.3s/%.*s", hex, (int)sizeof hex - 3, hex + 3);
}

/* A version whose data cannot be taken over is marked as destroyed, and reported. */
static int import_version(struct import_record *record, struct slice name, struct kv_version *v)
{
    struct request *rq = record->rq;
    const struct buf *salt = record->ctx;
    struct proto_field f[2];
    struct slice message;
    int r = import_get(record->mount, rq->arena,
                       version_key(rq->arena, buf_slice(salt), name, v->n), &message);

    if (r == -ENOENT)
        r = import_omit(record->mount, "%.*s: the source lacks the data of version %" PRId64,
                        (int)name.n, (const char *)name.p, v->n);
    if (r == 0 && proto_fields(message, f, ARRAY_LEN(f)) < 0)
        r = import_damaged(record->mount, name, "a version is no protobuf message");
    if (r == 0)
        r = check_secret(record, name, &f[1].bytes);
    v->destroyed = r == IMPORT_OMITTED;
    return r != 0 ? r : view_put(&rq->view, kv_value_key(rq, v->n, name), f[1].bytes);
}

static int import_v2_secret(struct import_record *record)
{
    struct request *rq = record->rq;
    struct slice name;
    struct kv_meta m;
    int r = read_metadata(rq->arena, record->value, &name, &m);

    if (r == ERR_DATA_DAMAGED)
        return import_damaged(record->mount, record->key, "it is no metadata of a secret");
    if (r < 0)
        return r;
    int64_t last = m.nversions ? m.versions[m.nversions - 1].n : 0;
    if (!name_fits(rq, name, kv_value_key(rq, last, name)))
        return omit_name(record, name);
    for (size_t i = 0; r >= 0 && i < m.nversions; i++)
        if (!m.versions[i].destroyed)
            r = import_version(record, name, &m.versions[i]);
    return r < 0 ? r : kv_meta_save(rq, name, &m);
}

static int keep_salt(struct import_record *record)
{
    return buf_append_slice(record->ctx, record->value);
}

static int import_v2(const struct import_mount *outer)
{
    /* A version that no metadata names is out of reach in Vault too. The policy is the key that
     * encrypts the names below metadata/, which the metadata repeats in clear. */
    static const char *const derived[] = {"versions/", "policy/", "archive/", "upgrading"};
    struct slice uuid = json_get_str(outer->entry, "backend_aware_uuid");
    cleanup_free char *storage =
        xasprintf("%.*s%.*s/", (int)outer->storage.n, (const char *)outer->storage.p, (int)uuid.n,
                  uuid.n ? (const char *)uuid.p : "");
    struct import_mount m = {outer->import, outer->path, slice_str(storage), outer->entry};
    cleanup_buf struct buf salt;

    buf_init(&salt, STORE_VALUE_MAX);
    int r = buf_reserve(&salt, 1);
    if (r == 0)
        r = import_one(&m, "salt", keep_salt, &salt);
    if (r == 0)
        r = import_one(&m, "config", import_v2_config, NULL);
    if (r == 0)
        r = import_each(&m, "metadata/", import_v2_secret, &salt);
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(derived); i++)
        r = import_ignore(&m, derived[i]);
    return r;
}

int import_kv(const struct import_mount *m)
{
    bool versioned = slice_eq_str(json_get_str(json_get(m->entry, "options"), "version"), "2");

    return versioned ? import_v2(m) : import_each(m, "", import_v1_secret, NULL);
}
