/*
 * kv: secrets as clients write them. Version 1 keeps one value a path; version 2 keeps versions,
 * with check-and-set, soft deletion and metadata.
 *
 * Stored below the mount: version 1 at data/PATH, the object's JSON text; version 2 at meta/PATH
 * (struct kv_meta) and vers/N/PATH, and config.
 *
 * In meta/PATH, "by" and "deleted_by" are [operation, display name, entity id if any]. Older
 * records have neither.
 */
#ifndef VAULT_ENGINE_KV_H
#define VAULT_ENGINE_KV_H

#include "vault/core/engine.h"

#define KV_VERSIONS_DEFAULT      10        /* kept of a secret when nothing says otherwise */
#define KV_VERSIONS_MAX          1000      /* one metadata value holds them all */
#define KV_PATCH_COMPARISONS_MAX 100000000 /* about a second of one worker's time */
#define KV_CUSTOM_KEYS_MAX       64
#define KV_CUSTOM_KEY_BYTES      128
#define KV_CUSTOM_VALUE_BYTES    512

extern const struct engine kv1_engine, kv2_engine;

struct kv_version {
    int64_t n;
    uint64_t created_ns, deletion_ns; /* deletion 0: none; it may lie ahead */
    bool destroyed;
    const struct json *created_by, *deleted_by; /* of kv_author; NULL: unknown, or nobody */
};

struct kv_meta {
    int64_t current, oldest; /* 0: nothing written yet */
    int64_t max_versions;    /* 0: the mount's */
    bool cas_required;
    int64_t delete_after_s;
    uint64_t created_ns, updated_ns;
    struct json *custom; /* string to string, or NULL */
    const struct json *updated_by;
    struct kv_version *versions; /* ascending */
    size_t nversions;
};

/* kv_meta.c. 0, -ENOENT and what views return. */
int kv_meta_load(struct request *rq, struct slice path, struct kv_meta *ret);
int kv_meta_save(struct request *rq, struct slice path, const struct kv_meta *m);
struct kv_version *kv_meta_find(const struct kv_meta *m, int64_t n); /* 0: the current one */
/* Adds one and drops what is beyond keep, values included. */
int kv_meta_add(struct request *rq, struct slice path, struct kv_meta *m, struct kv_version v,
                int64_t keep);
bool kv_version_gone(const struct kv_version *v, uint64_t now_ns);
/* {created_time, custom_metadata, deletion_time, destroyed, version}. */
struct json *kv_version_describe(struct request *rq, const struct kv_meta *m,
                                 const struct kv_version *v);
/* Who makes this request, as it is stored: [operation, display name], and the entity id if there is
 * one. kv_author_describe turns that into Vault's object, or NULL into null. */
struct json *kv_author(struct request *rq, const char *operation);
struct json *kv_author_describe(struct arena *a, const struct json *author);
struct slice kv_value_key(struct request *rq, int64_t n, struct slice path);

struct kv_config {
    int64_t max_versions, delete_after_s;
    bool cas_required;
};
int kv_config_load(struct request *rq, struct kv_config *ret);

/* Whether merging compares few enough names: each of the patch is looked for among all others. */
bool kv_patch_affordable(const struct json *target, const struct json *patch);
/* RFC 7396: target with patch merged in, in the arena. */
struct json *kv_merge_patch(struct arena *a, const struct json *target, const struct json *patch);

extern const struct route kv_data_routes[], kv_metadata_routes[];

#endif
