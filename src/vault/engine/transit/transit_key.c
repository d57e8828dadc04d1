#include "vault/engine/transit/transit_key.h"

#include <openssl/crypto.h>

#include "base/base64.h"

#define READY_BYTES 2560 /* what OpenSSL makes of a key, beside the numbers of a pair */

/* A member in base64 as bytes of the decoder's own arena. */
static struct slice member_bytes(struct arena *a, const struct json *v, const char *name)
{
    struct slice ret = SLICE_EMPTY;

    if (text_base64(a, json_get_str(v, name), &ret) < 0)
        return SLICE_EMPTY;
    return ret;
}

static bool symmetric_size_fits(const struct transit_type *t, size_t n)
{
    if (t->family == FAMILY_AEAD)
        return n == t->key_bytes;
    return n >= TRANSIT_HMAC_KEY_MIN && n <= TRANSIT_HMAC_KEY_MAX;
}

static int load_symmetric(const struct transit_key *k, struct slice raw, struct transit_version *v)
{
    if (!symmetric_size_fits(k->type, raw.n))
        return ERR_DATA_DAMAGED;
    secret_set(&v->key, raw);
    return 0;
}

static int load_pair(struct slice der, struct transit_version *v)
{
    if (!der.n)
        return ERR_DATA_DAMAGED;
    v->der = memcpy(xmalloc(der.n), der.p, der.n);
    v->nder = der.n;
    return 0;
}

static int ready_pair(const struct transit_key *k, struct transit_version *v)
{
    struct slice der = slice_of(v->der, v->nder);
    uint8_t raw[ED25519_PRIVATE_BYTES];
    int r = v->public_only ? pkey_read_public(der, &v->pkey) : pkey_read_private(der, &v->pkey);

    if (r < 0 || transit_pkey_fits(k->type, v->pkey, NULL) < 0)
        return ERR_DATA_DAMAGED;
    if (k->type->family != FAMILY_ED25519 || v->public_only)
        return 0;
    r = transit_pkey_ed25519_private(v->pkey, raw);
    if (r == 0)
        secret_set(&v->key, slice_of(raw, sizeof(raw)));
    OPENSSL_cleanse(raw, sizeof(raw));
    return r < 0 ? ERR_DATA_DAMAGED : 0;
}

static int load_version(const struct transit_key *k, struct arena *a, const struct json *stored,
                        struct transit_version *v)
{
    struct slice key, hmac = member_bytes(a, stored, "hmac");
    int r;

    v->number = json_get_i64(stored, "version", 0);
    v->created_ns = (uint64_t)json_get_i64(stored, "created", 0);
    v->public_only = json_get(stored, "public") != NULL;
    struct slice chain = json_get_str(stored, "certificate_chain");
    if (chain.n)
        v->certificates = xasprintf("%.*s", (int)chain.n, (const char *)chain.p);
    key = member_bytes(a, stored, v->public_only ? "public" : "key");
    if (transit_type_asymmetric(k->type))
        r = load_pair(key, v);
    else
        r = load_symmetric(k, key, v);
    if (r == 0)
        secret_set(&v->hmac, k->type->family == FAMILY_HMAC ? key : hmac);
    if (key.n)
        OPENSSL_cleanse((void *)(uintptr_t)key.p, key.n);
    if (hmac.n)
        OPENSSL_cleanse((void *)(uintptr_t)hmac.p, hmac.n);
    return r;
}

static const struct {
    const char *name;
    size_t at;
} flags[] = {
    {"derived", offsetof(struct transit_key, derived)},
    {"convergent_encryption", offsetof(struct transit_key, convergent)},
    {"counter_kdf", offsetof(struct transit_key, counter_kdf)},
    {"exportable", offsetof(struct transit_key, exportable)},
    {"allow_plaintext_backup", offsetof(struct transit_key, allow_plaintext_backup)},
    {"deletion_allowed", offsetof(struct transit_key, deletion_allowed)},
    {"imported", offsetof(struct transit_key, imported)},
    {"allow_rotation", offsetof(struct transit_key, allow_rotation)},
};
static const struct {
    const char *name;
    size_t at;
} numbers[] = {
    {"latest_version", offsetof(struct transit_key, latest)},
    {"min_decryption_version", offsetof(struct transit_key, min_decryption)},
    {"min_encryption_version", offsetof(struct transit_key, min_encryption)},
    {"min_available_version", offsetof(struct transit_key, min_available)},
    {"auto_rotate_period", offsetof(struct transit_key, auto_rotate_s)},
    {"key_size", offsetof(struct transit_key, key_size)},
    {"backup_version", offsetof(struct transit_key, backup_version)},
    {"restore_version", offsetof(struct transit_key, restore_version)},
};

static void load_settings(struct transit_key *k, const struct json *tree)
{
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        *(bool *)((char *)k + flags[i].at) = json_get_bool(tree, flags[i].name, false);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++)
        *(int64_t *)((char *)k + numbers[i].at) = json_get_i64(tree, numbers[i].name, 0);
    k->backup_ns = (uint64_t)json_get_i64(tree, "backup_time", 0);
    k->restore_ns = (uint64_t)json_get_i64(tree, "restore_time", 0);
}

/* A restored backup comes from outside: everything later code relies on is checked here. */
static bool settings_hold(const struct transit_key *k)
{
    if (k->latest < 1 || k->latest > TRANSIT_VERSION_MAX || k->min_decryption < 1 ||
        k->min_decryption > k->latest)
        return false;
    if (k->min_encryption < 0 || k->min_encryption > k->latest || k->min_available < 0 ||
        k->min_available > k->min_decryption || k->auto_rotate_s < 0)
        return false;
    if (k->min_encryption > 0 && k->min_encryption < k->min_decryption)
        return false;
    if (k->derived && !k->type->derives)
        return false;
    if (k->counter_kdf && (k->convergent || k->type->family != FAMILY_AEAD))
        return false;
    return !k->convergent || (k->derived && k->type->family == FAMILY_AEAD);
}

static int load_versions(struct transit_key *k, struct arena *a, const struct json *stored)
{
    int64_t expected = k->latest - (int64_t)(stored ? stored->n : 0) + 1;

    if (!stored || stored->kind != JSON_ARR || expected < 1 || expected > k->min_decryption)
        return ERR_DATA_DAMAGED;
    k->versions = xcalloc((size_t)(k->latest - k->min_decryption + 1), sizeof(*k->versions));
    json_each (v, stored) {
        int r;

        if (json_get_i64(v, "version", 0) != expected++)
            return ERR_DATA_DAMAGED;
        if (expected <= k->min_decryption)
            continue;
        r = load_version(k, a, v, &k->versions[k->nversions++]);
        if (r < 0)
            return r;
    }
    return 0;
}

static int decode_tree(struct arena *a, const struct json *tree, struct transit_key *k)
{
    struct slice name = json_get_str(tree, "name");

    k->type = transit_type_find(json_get_str(tree, "type"));
    if (!k->type || name.n == 0 || memchr(name.p, 0, name.n))
        return ERR_DATA_DAMAGED;
    k->name = xasprintf("%.*s", (int)name.n, (const char *)name.p);
    load_settings(k, tree);
    if (!settings_hold(k))
        return ERR_DATA_DAMAGED;
    int r = load_versions(k, a, json_get(tree, "versions"));
    return r == 0 && !transit_key_version(k, k->latest) ? ERR_DATA_DAMAGED : r;
}

int transit_key_decode(void *ctx, struct slice plain, void **ret)
{
    struct transit_key *k = xcalloc(1, sizeof(*k));
    struct arena a;
    struct json *tree;
    int r;

    (void)ctx;
    k->readying = xmalloc(sizeof *k->readying);
    pthread_mutex_init(k->readying, NULL);
    arena_init(&a, TRANSIT_KEY_ARENA_MAX);
    r = json_parse_object(&a, plain, &tree, NULL);
    if (r == 0)
        r = decode_tree(&a, tree, k);
    else if (r != ERR_LIMIT)
        r = ERR_DATA_DAMAGED;
    arena_deinit(&a);
    if (r < 0) {
        transit_key_free(k);
        return r;
    }
    *ret = k;
    return 0;
}

void transit_key_free(void *key)
{
    struct transit_key *k = key;

    if (!k)
        return;
    for (size_t i = 0; i < k->nversions; i++) {
        secret_clear(&k->versions[i].key);
        secret_clear(&k->versions[i].hmac);
        if (k->versions[i].der)
            OPENSSL_cleanse(k->versions[i].der, k->versions[i].nder);
        free(k->versions[i].der);
        free(k->versions[i].certificates);
        aead_free(k->versions[i].aead);
        EVP_PKEY_free(k->versions[i].pkey); /* OpenSSL zeroes private parts */
    }
    pthread_mutex_destroy(k->readying);
    free(k->readying);
    free(k->versions);
    free(k->name);
    free(k);
}

size_t transit_key_bytes(const void *key)
{
    const struct transit_key *k = key;

    return k->nversions * (READY_BYTES + 3 * k->versions[0].nder);
}

static bool make_ready(const struct transit_key *k, struct transit_version *v)
{
    if (transit_type_asymmetric(k->type)) {
        if (ready_pair(k, v) < 0)
            EVP_PKEY_free(take_ptr(&v->pkey));
        return v->pkey;
    }
    if (k->type->family != FAMILY_AEAD || k->derived)
        return true;
    v->aead = aead_new(k->type->aead, secret_slice(&v->key));
    return v->aead;
}

const struct transit_version *transit_key_version(const struct transit_key *k, int64_t number)
{
    if (number < k->min_decryption || number > k->latest)
        return NULL;
    struct transit_version *v = &k->versions[number - k->min_decryption];
    if (!v->ready) {
        pthread_mutex_lock(k->readying);
        v->ready = v->ready || make_ready(k, v);
        pthread_mutex_unlock(k->readying);
    }
    return v->ready ? v : NULL;
}

bool transit_key_ready(const struct transit_key *k, int64_t first, int64_t last)
{
    for (int64_t n = first; n <= last; n++)
        if (!transit_key_version(k, n))
            return false;
    return true;
}

bool transit_tree_decodes(struct arena *a, const struct json *tree)
{
    struct slice text = json_text(a, tree);
    void *key = NULL;
    bool good = text.p && transit_key_decode(NULL, text, &key) == 0;
    const struct transit_key *k = key;

    good = good && transit_key_ready(k, k->min_decryption, k->latest);
    transit_key_free(key);
    if (text.p)
        OPENSSL_cleanse((void *)(uintptr_t)text.p, text.n);
    return good;
}

int transit_key_choose(const struct transit_key *k, int64_t asked, const char *what,
                       const struct transit_version **ret, struct err *e)
{
    if (asked < 0)
        return err_set(e, ERR_USAGE, "requested version for %s is negative", what);
    if (asked > k->latest)
        return err_set(e, ERR_USAGE,
                       "requested version for %s is higher than the latest key version", what);
    if (asked > 0 && asked < k->min_encryption)
        return err_set(e, ERR_USAGE,
                       "requested version for %s is less than the minimum encryption key version",
                       what);
    *ret = transit_key_version(k, asked ? asked : k->latest);
    return *ret ? 0 : err_set(e, ERR_USAGE, "no such key version");
}
