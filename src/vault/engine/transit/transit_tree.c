/* The stored shape of a transit key: new keys, new versions. */
#include <openssl/crypto.h>

#include "crypto/digest.h"
#include "vault/engine/transit/transit_key.h"

int transit_spec_check(const struct transit_spec *s, struct err *e)
{
    const struct transit_type *t = s->type;

    if (s->convergent && !s->derived)
        return err_set(e, ERR_USAGE, "convergent encryption requires derivation to be enabled");
    if (!t->derives && (s->derived || s->convergent))
        return err_set(e, ERR_USAGE,
                       "key derivation and convergent encryption not supported for keys of type %s",
                       t->name);
    if (s->convergent && t->family != FAMILY_AEAD)
        return err_set(e, ERR_USAGE, "convergent encryption not supported for keys of type %s",
                       t->name);
    if (s->auto_rotate_s && s->auto_rotate_s < TRANSIT_AUTO_ROTATE_MIN)
        return err_set(e, ERR_USAGE, "auto rotate period must be 0 to disable or at least an hour");
    if (s->key_size && t->family != FAMILY_HMAC)
        return err_set(e, ERR_USAGE, "key_size is not valid for algorithm %s", t->name);
    if (s->key_size && (s->key_size < TRANSIT_HMAC_KEY_MIN || s->key_size > TRANSIT_HMAC_KEY_MAX))
        return err_set(e, ERR_USAGE, "invalid key_size %" PRId64, s->key_size);
    return 0;
}

struct json *transit_tree_new(struct arena *a, const struct transit_spec *s)
{
    struct json *t = json_obj(a);
    int64_t size = s->key_size;

    if (s->type->family == FAMILY_HMAC && !size)
        size = TRANSIT_HMAC_KEY_MIN;
    json_set_cstr(t, "name", json_str(a, s->name));
    json_set_cstr(t, "type", json_cstr(a, s->type->name));
    json_set_cstr(t, "derived", json_bool(a, s->derived));
    json_set_cstr(t, "convergent_encryption", json_bool(a, s->convergent));
    json_set_cstr(t, "exportable", json_bool(a, s->exportable));
    json_set_cstr(t, "allow_plaintext_backup", json_bool(a, s->allow_plaintext_backup));
    json_set_cstr(t, "imported", json_bool(a, s->imported));
    json_set_cstr(t, "allow_rotation", json_bool(a, s->allow_rotation));
    json_set_cstr(t, "auto_rotate_period", json_i64(a, s->auto_rotate_s));
    json_set_cstr(t, "key_size", json_i64(a, size));
    json_set_cstr(t, "latest_version", json_i64(a, 0));
    json_set_cstr(t, "min_decryption_version", json_i64(a, 1));
    json_set_cstr(t, "min_encryption_version", json_i64(a, 0));
    json_set_cstr(t, "min_available_version", json_i64(a, 0));
    json_set_cstr(t, "versions", json_arr(a));
    return t;
}

static int make_symmetric(struct arena *a, size_t n, struct transit_material *ret)
{
    uint8_t *p = arena_alloc(a, n);

    if (!p)
        return -ENOMEM;
    crypto_random(p, n);
    ret->key = slice_of(p, n);
    return 0;
}

int transit_material_make(struct arena *a, const struct transit_type *t, int64_t key_size,
                          struct transit_material *ret)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;

    *ret = (struct transit_material){0};
    if (t->family == FAMILY_AEAD)
        return make_symmetric(a, t->key_bytes, ret);
    if (t->family == FAMILY_HMAC)
        return make_symmetric(a, key_size ? (size_t)key_size : TRANSIT_HMAC_KEY_MIN, ret);
    if (transit_pkey_make(t, &pkey) < 0)
        return -EIO;
    ret->key = pkey_der(a, pkey, PKEY_PKCS8);
    return ret->key.n ? 0 : -EIO;
}

void transit_tree_add(struct arena *a, struct json *tree, const struct transit_type *t,
                      const struct transit_material *m, uint64_t now_ns)
{
    int64_t number = json_get_i64(tree, "latest_version", 0) + 1;
    struct json *v = json_obj(a);
    uint8_t hmac[TRANSIT_HMAC_BYTES];

    json_set_cstr(v, "version", json_i64(a, number));
    json_set_cstr(v, "created", json_i64(a, (int64_t)now_ns));
    json_set_cstr(v, m->public_only ? "public" : "key", json_str(a, text_to_base64(a, m->key)));
    if (t->family != FAMILY_HMAC) {
        crypto_random(hmac, sizeof(hmac));
        json_set_cstr(v, "hmac", json_str(a, text_to_base64(a, slice_of(hmac, sizeof(hmac)))));
        OPENSSL_cleanse(hmac, sizeof(hmac));
    }
    json_add(json_get(tree, "versions"), v);
    json_set_cstr(tree, "latest_version", json_i64(a, number));
}

void transit_tree_trim(struct json *tree)
{
    int64_t keep_from = json_get_i64(tree, "min_available_version", 0);
    struct json *versions = json_get(tree, "versions");

    while (versions && versions->first && json_get_i64(versions->first, "version", 0) < keep_from) {
        versions->first = versions->first->next;
        versions->n--;
    }
    if (versions && !versions->first)
        versions->last = NULL;
}

struct json *transit_tree_version(const struct json *tree, int64_t number)
{
    json_each (v, json_get(tree, "versions"))
        if (json_get_i64(v, "version", 0) == number)
            return v;
    return NULL;
}

void transit_versions_add(struct arena *a, struct json *keys, int64_t number, struct json *value)
{
    const struct json *name = json_fmt(a, "%" PRId64, number);

    if (!name || !value)
        return;
    value->key = name->text;
    json_add(keys, value);
}
