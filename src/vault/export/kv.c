/* kv: exports both versions of the key/value engine. */
#include "vault/engine/kv.h"

#include <openssl/bn.h>

#include "vault/export/export.h"
#include "vault/import/engines/kv_message.h"

static const struct convert_field author_fields[] = {
    {1, "actor"}, {2, "operation"}, {3, "entity_id"}, {4, "client_id"}, {0}};
static const struct convert_field version_fields[] = {
    {VERSION_CREATED, "created", FIELD_TIME},
    {VERSION_DELETION, "deletion", FIELD_TIME},
    {VERSION_DESTROYED, "destroyed"},
    {VERSION_CREATED_BY, "created_by", FIELD_MESSAGE, author_fields},
    {VERSION_DELETED_BY, "deleted_by", FIELD_MESSAGE, author_fields},
    {0},
};
static const struct convert_field entry_fields[] = {
    {1, "number"}, {2, "version", FIELD_MESSAGE, version_fields}, {0}};
static const struct convert_field metadata_fields[] = {
    {META_KEY, "key"},
    {META_VERSIONS, "versions", FIELD_MESSAGE, entry_fields},
    {META_CURRENT, "current"},
    {META_OLDEST, "oldest"},
    {META_CREATED, "created", FIELD_TIME},
    {META_UPDATED, "updated", FIELD_TIME},
    {META_MAX_VERSIONS, "max_versions"},
    {META_CAS_REQUIRED, "cas_required"},
    {META_DELETE_AFTER, "delete_after", FIELD_TIME},
    {META_CUSTOM, "custom"},
    {META_UPDATED_BY, "updated_by", FIELD_MESSAGE, author_fields},
    {0},
};

static struct slice names_key(struct export_record *record)
{
    return export_secret(record, "names", record->rq->mount->uuid);
}

/* The bytes as one number, in the digits of Go's big.Int. Empty after a failure. */
static struct slice base62(struct arena *a, struct slice bytes)
{
    static const char digits[] = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    BIGNUM *number = BN_bin2bn(bytes.p, (int)bytes.n, NULL);
    char *text = arena_alloc(a, 2 * bytes.n);
    size_t at = 2 * bytes.n;
    BN_ULONG digit = 0;

    while (number && text && !BN_is_zero(number) && (digit = BN_div_word(number, 62)) < 62)
        text[--at] = digits[digit];
    BN_free(number);
    return text && digit < 62 ? slice_of(text + at, 2 * bytes.n - at) : SLICE_EMPTY;
}

/* Vault encrypts each segment of a name as a convergent transit key does, with the path before it
 * as the context. Empty after a failure. */
static struct slice encrypt_segment(struct export_record *record, struct slice context,
                                    struct slice segment)
{
    struct arena *a = record->a;
    const size_t n = AEAD_NONCE_BYTES + segment.n + AEAD_TAG_BYTES, key_bytes = EXPORT_KEY_BYTES;
    const struct slice key = names_key(record);
    uint8_t *keys = arena_alloc(a, 2 * key_bytes), *sealed = arena_alloc(a, n), sum[SHA256_BYTES];

    if (arena_failed(a))
        return SLICE_EMPTY;
    hkdf_sha256(key, SLICE_EMPTY, context, keys, 2 * key_bytes);
    hmac_sha256(slice_of(keys + key_bytes, key_bytes), segment, sum);
    memcpy(sealed, sum, AEAD_NONCE_BYTES);
    struct aead *cipher = aead_new(AEAD_AES_256_GCM, slice_of(keys, key_bytes));
    const int r =
        cipher ? aead_seal(cipher, sum, SLICE_EMPTY, segment, sealed + AEAD_NONCE_BYTES) : -EIO;
    aead_free(cipher);
    if (r < 0)
        return SLICE_EMPTY;
    const struct slice text = text_to_base64(a, slice_of(sealed, n));
    return base62(a, arena_fmt(a, "1:%.*s", SLICE_ARG(text)));
}

static int put_metadata(struct export_record *record, const struct json *metadata)
{
    struct arena *a = record->a;
    struct slice path = SLICE_LIT("metadata");
    struct slice context = arena_fmt(a, "%.*s/metadata", SLICE_ARG(record->rq->mount->uuid));

    for (struct slice rest = record->name; rest.n;) {
        const struct slice segment = convert_cut(&rest, '/');
        const struct slice encrypted = encrypt_segment(record, context, segment);
        if (!encrypted.n)
            return -EIO;
        path = arena_fmt(a, "%.*s/%.*s", SLICE_ARG(path), SLICE_ARG(encrypted));
        context = arena_fmt(a, "%.*s/%.*s", SLICE_ARG(context), SLICE_ARG(segment));
    }
    return export_put(record, convert_message(a, metadata_fields, metadata), "%.*s",
                      SLICE_ARG(path));
}

static int export_metadata(struct export_record *record)
{
    struct arena *a = record->a;
    struct json *versions = json_arr(a);
    struct kv_meta m;
    const int r = kv_meta_load(record->rq, record->name, &m);

    if (r < 0)
        return r;
    for (size_t i = 0; i < m.nversions; i++) {
        const struct kv_version *v = &m.versions[i];
        const struct json *version = OBJECT(a, {"created", convert_time(a, v->created_ns)},
                                            {"deletion", convert_time(a, v->deletion_ns)},
                                            {"destroyed", json_bool(a, v->destroyed)},
                                            {"created_by", kv_author_describe(a, v->created_by)},
                                            {"deleted_by", kv_author_describe(a, v->deleted_by)});
        json_add(versions, OBJECT(a, {"number", json_i64(a, v->n)}, {"version", version}));
    }
    return put_metadata(
        record, OBJECT(a, {"key", json_str(a, record->name)}, {"versions", versions},
                       {"current", json_i64(a, m.current)}, {"oldest", json_i64(a, m.oldest)},
                       {"created", convert_time(a, m.created_ns)},
                       {"updated", convert_time(a, m.updated_ns)},
                       {"max_versions", json_i64(a, m.max_versions)},
                       {"cas_required", json_bool(a, m.cas_required)},
                       {"delete_after", json_i64(a, m.delete_after_s)}, {"custom", m.custom},
                       {"updated_by", kv_author_describe(a, m.updated_by)}));
}

/* Vault takes the times of a version from the metadata. */
static int export_version(struct export_record *record)
{
    static const struct convert_field fields[] = {{1, "data"}, {0}};
    struct arena *a = record->a;
    struct slice name = record->name;
    const struct slice number = convert_cut(&name, '/');
    const struct slice hash =
        convert_salted(a, DIGEST_SHA2_256, export_salt(record),
                       arena_fmt(a, "%.*s|%.*s", SLICE_ARG(name), SLICE_ARG(number)));

    if (!hash.n)
        return -ENOMEM;
    return export_put(record,
                      convert_message(a, fields, OBJECT(a, {"data", json_str(a, record->value)})),
                      "versions/%.3s/%s", hash.p, hash.p + 3);
}

static int export_config(struct export_record *record)
{
    static const struct convert_field fields[] = {
        {1, "max_versions"}, {2, "cas_required"}, {3, "delete_after", FIELD_TIME}, {0}};
    struct arena *a = record->a;
    struct kv_config c = {0};
    const int r = kv_config_load(record->rq, &c);
    const struct json *config = OBJECT(a, {"max_versions", json_i64(a, c.max_versions)},
                                       {"cas_required", json_bool(a, c.cas_required)},
                                       {"delete_after", json_i64(a, c.delete_after_s)});

    return r ?: export_put(record, convert_message(a, fields, config), "config");
}

int export_kv2_end(struct export_record *record)
{
    static const struct convert_field upgrade[] = {{2, "done"}, {0}};
    struct arena *a = record->a;
    const struct json *one = json_i64(a, 1), *yes = json_bool(a, true);
    struct json *archive = json_arr(a);
    struct json *key = OBJECT(a, {"key", convert_base64(a, names_key(record))},
                              {"time", convert_time(a, record->x->now_ns)},
                              {"convergent_version", json_i64(a, 3)});
    const struct json *policy = OBJECT(
        a, {"name", json_cstr(a, "metadata")}, {"keys", OBJECT(a, {"1", key})}, {"derived", yes},
        {"kdf", one}, {"convergent_encryption", yes}, {"convergent_version", json_i64(a, -1)},
        {"min_decryption_version", one}, {"latest_version", one}, {"archive_version", one},
        {"version_template", json_cstr(a, "{{version}}:")},
        {"storage_prefix", json_str(a, record->rq->mount->uuid)});

    json_add(archive, json_obj(a));
    json_add(archive, key);
    int r = export_put_json(record, policy, "policy/metadata");
    r = r ?: export_put_json(record, OBJECT(a, {"keys", archive}), "archive/metadata");
    r = r ?: export_put(record, convert_message(a, upgrade, OBJECT(a, {"done", yes})), "upgrading");
    return r ?: export_put(record, export_salt(record), "salt");
}

const struct export_kind export_kv1_kinds[] = {{"data/", "", .binary = true}, {NULL}};

const struct export_kind export_kv2_kinds[] = {
    {"meta/", .handler = export_metadata, .binary = true},
    {"vers/", .handler = export_version, .binary = true},
    {"config", .handler = export_config},
    {NULL},
};
