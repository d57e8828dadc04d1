/*
 * Keys from outside, and wrapped keys for the outside. The wrapped form is that of PKCS#11's
 * CKM_RSA_AES_KEY_WRAP: an AES key under RSA-OAEP, then the key under that AES key (RFC 5649).
 */
#include <openssl/crypto.h>

#include "crypto/digest.h"
#include "crypto/rsa.h"
#include "vault/core/place.h"
#include "vault/engine/transit/transit_export.h"
#include "vault/engine/transit/transit_handlers.h"
#include "vault/engine/transit/transit_kwp.h"
#include "vault/engine/transit/transit_store.h"

#define WRAPPING_KEY  "import/wrapping-key"
#define WRAPPING_BITS 4096
#define WRAPPED_AES   (WRAPPING_BITS / 8)

static const struct {
    const char *name;
    const EVP_MD *(*md)(void);
} hashes[] = {{"sha1", EVP_sha1},
              {"sha224", EVP_sha224},
              {"sha256", EVP_sha256},
              {"sha384", EVP_sha384},
              {"sha512", EVP_sha512}};

static int read_hash(struct request *rq, const char *field, const EVP_MD **ret)
{
    struct slice name = arena_lower(rq->arena, req_str(rq, field));

    for (size_t i = 0; i < ARRAY_LEN(hashes); i++)
        if (slice_eq_str(name, hashes[i].name)) {
            *ret = hashes[i].md();
            return 0;
        }
    return req_fail(rq, 400, "unknown hash function: %s", req_cstr(rq, field));
}

static int load_wrapping_key(struct request *rq, EVP_PKEY **ret)
{
    struct slice der;
    struct json *stored;
    int r = view_get_json(&rq->view, SLICE_LIT(WRAPPING_KEY), &stored);

    if (r < 0)
        return r;
    r = text_base64(rq->arena, json_get_str(stored, "key"), &der);
    if (r == 0)
        r = pkey_read_private(der, ret);
    if (der.n)
        OPENSSL_cleanse((void *)(uintptr_t)der.p, der.n);
    return r == -EINVAL ? ERR_DATA_DAMAGED : r;
}

int transit_wrapping_put(struct request *rq, struct slice base64)
{
    struct json *stored = json_obj(rq->arena);

    json_set_cstr(stored, "key", json_str(rq->arena, base64));
    return view_put_json(&rq->view, SLICE_LIT(WRAPPING_KEY), stored);
}

static int make_wrapping_key(struct request *rq, EVP_PKEY **ret)
{
    struct slice der;
    int r = place_slow(rq);

    if (r < 0)
        return r;
    *ret = pkey_generate(PKEY_RSA, WRAPPING_BITS);
    if (!*ret)
        return -EIO;
    der = pkey_der(rq->arena, *ret, PKEY_PKCS8);
    return transit_wrapping_put(rq, text_to_base64(rq->arena, der));
}

int transit_wrapping_read(struct request *rq)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;
    int r = load_wrapping_key(rq, &pkey);

    if (r == -ENOENT)
        r = make_wrapping_key(rq, &pkey);
    if (r < 0)
        return r;
    out_str(rq, "public_key", pkey_pem(rq->arena, pkey, PKEY_SPKI));
    return 0;
}

/* Opens what a client wrapped for us. */
static int unwrap(struct request *rq, struct slice blob, const EVP_MD *md, struct slice *ret)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;
    struct slice aes;
    int r;

    if (blob.n <= WRAPPED_AES)
        return req_fail(rq, 400, "provided ciphertext is too short");
    r = load_wrapping_key(rq, &pkey);
    if (r == -ENOENT)
        return req_fail(rq, 400, "there is no wrapping key yet: read wrapping_key first");
    if (r == 0)
        r = place_long(rq);
    if (r < 0)
        return r;
    r = rsa_oaep_open(pkey, md, rq->arena, slice_of(blob.p, WRAPPED_AES), &aes);
    if (r == -EINVAL)
        return req_fail(rq, 400, "crypto/rsa: decryption error");
    if (r < 0)
        return r;
    if (aes.n != TRANSIT_KWP_KEY)
        r = req_fail(rq, 400, "expected ephemeral AES key to be 256-bit");
    else if (transit_kwp_open(aes.p, rq->arena, slice_skip(blob, WRAPPED_AES), ret) < 0)
        r = req_fail(rq, 400, "integrity check failed - unexpected IV");
    OPENSSL_cleanse((void *)(uintptr_t)aes.p, aes.n);
    return r;
}

/* A pair or public key of a type, from what was sent; written again in our own words. */
static int take_pair(struct request *rq, const struct transit_type *t, struct slice sent,
                     struct transit_material *m)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;
    struct err e = {0};
    int r = m->public_only ? pkey_read_public_pem(sent, &pkey) : pkey_read_private(sent, &pkey);

    if (r < 0)
        return req_fail(rq, 400, "%s",
                        m->public_only ? "error parsing public key: not in PEM format"
                                       : "error parsing asymmetric key: not in PKCS#8 format");
    r = transit_pkey_fits(t, pkey, &e);
    if (r < 0)
        return transit_fail(rq, r, &e);
    if (!m->public_only && !transit_pkey_whole(pkey))
        return req_fail(rq, 400, "error parsing asymmetric key: its parts do not belong together");
    m->key = pkey_der(rq->arena, pkey, m->public_only ? PKEY_SPKI : PKEY_PKCS8);
    return m->key.n ? 0 : -ENOMEM;
}

static int take_symmetric(struct request *rq, const struct transit_type *t, struct slice sent,
                          struct transit_material *m)
{
    size_t min = t->family == FAMILY_AEAD ? t->key_bytes : TRANSIT_HMAC_KEY_MIN;
    size_t max = t->family == FAMILY_AEAD ? t->key_bytes : TRANSIT_HMAC_KEY_MAX;

    if (sent.n < min || sent.n > max)
        return req_fail(rq, 400, "invalid key size %zu bytes for key type %s", sent.n, t->name);
    m->key = sent;
    return 0;
}

static int take_private(struct request *rq, const struct transit_type *t,
                        struct transit_material *m)
{
    struct slice blob, key;
    const EVP_MD *md;
    int r = read_hash(rq, "hash_function", &md);

    if (r < 0)
        return r;
    if (text_base64(rq->arena, req_str(rq, "ciphertext"), &blob) < 0)
        return req_fail(rq, 400, "illegal base64 data at input byte %zu",
                        text_base64_bad_at(req_str(rq, "ciphertext")));
    r = unwrap(rq, blob, md, &key);
    if (r < 0)
        return r;
    return transit_type_asymmetric(t) ? take_pair(rq, t, key, m) : take_symmetric(rq, t, key, m);
}

/* What the request brings: a wrapped key, or a public key as it is. */
static int take_material(struct request *rq, const struct transit_type *t, bool derived,
                         struct transit_material *ret)
{
    *ret = (struct transit_material){.public_only = !req_str(rq, "ciphertext").n};
    if (!ret->public_only)
        return take_private(rq, t, ret);
    if (!req_str(rq, "public_key").n)
        return req_fail(rq, 400, "one of the following fields must be set: ciphertext, public_key");
    if (!transit_type_asymmetric(t))
        return req_fail(rq, 400, "provided type does not support public_key import");
    if (derived)
        return req_fail(rq, 400,
                        "unable to import only public key for derived Ed25519 key: imported key "
                        "should not be an Ed25519 key pair but is instead an HKDF key");
    return take_pair(rq, t, req_str(rq, "public_key"), ret);
}

static int import_spec(struct request *rq, struct transit_spec *ret)
{
    struct err e = {0};
    int r;

    *ret = (struct transit_spec){
        .type = transit_type_find(req_str(rq, "type")),
        .name = req_str(rq, "name"),
        .derived = req_bool(rq, "derived"),
        .exportable = req_bool(rq, "exportable"),
        .allow_plaintext_backup = req_bool(rq, "allow_plaintext_backup"),
        .imported = true,
        .allow_rotation = req_bool(rq, "allow_rotation"),
        .auto_rotate_s = req_seconds(rq, "auto_rotate_period"),
    };
    if (req_given(rq, "convergent_encryption"))
        return req_fail(rq, 400,
                        "import cannot be used on keys with convergent encryption enabled");
    if (ret->auto_rotate_s > 0 && !ret->allow_rotation)
        return req_fail(rq, 400, "allow_rotation must be set to true if auto-rotation is enabled");
    if (!ret->type)
        return req_fail(rq, 400, "unknown key type: %s", req_cstr(rq, "type"));
    r = transit_spec_check(ret, &e);
    return r < 0 ? transit_fail(rq, r, &e) : 0;
}

static int add_material(struct request *rq, struct json *tree, const struct transit_type *t,
                        const struct transit_material *m)
{
    if (t->family == FAMILY_HMAC)
        json_set_cstr(tree, "key_size", json_i64(rq->arena, (int64_t)m->key.n));
    transit_tree_add(rq->arena, tree, t, m, rq->now_ns);
    return transit_tree_put(rq, tree);
}

int transit_import_write(struct request *rq)
{
    const struct transit_key *k;
    struct transit_material m;
    struct transit_spec spec;
    int r = import_spec(rq, &spec);

    if (r < 0)
        return r;
    r = transit_get(rq, spec.name, &k);
    if (r == 0)
        return req_fail(
            rq, 400,
            "the import path cannot be used with an existing key; use import-version to "
            "rotate an existing imported key");
    if (r != -ENOENT)
        return r;
    r = take_material(rq, spec.type, spec.derived, &m);
    if (r < 0)
        return r;
    return add_material(rq, transit_tree_new(rq->arena, &spec), spec.type, &m);
}

/* Gives a version that had only its public part the private one. */
static int complete_version(struct request *rq, struct json *tree, int64_t number,
                            const struct transit_material *m)
{
    cleanup_pkey EVP_PKEY *have = NULL, *got = NULL;
    struct json *v = transit_tree_version(tree, number);
    struct slice der;

    if (!v)
        return req_fail(rq, 400, "no such key version");
    if (!json_get(v, "public"))
        return req_fail(rq, 400, "private key imported, key version cannot be updated");
    if (m->public_only)
        return req_fail(
            rq, 400, "cannot add a public key to a key version that already has a public key set");
    if (text_base64(rq->arena, json_get_str(v, "public"), &der) < 0 ||
        pkey_read_public(der, &have) < 0)
        return ERR_DATA_DAMAGED;
    if (pkey_read_private(m->key, &got) < 0 || EVP_PKEY_eq(have, got) != 1)
        return req_fail(rq, 400, "cannot import key, key pair does not match");
    json_remove(v, SLICE_LIT("public"));
    json_set_cstr(v, "key", json_str(rq->arena, text_to_base64(rq->arena, m->key)));
    return transit_tree_put(rq, tree);
}

static int import_into(struct request *rq, const struct transit_key *k, struct json *tree)
{
    struct transit_material m;
    int r = take_material(rq, k->type, k->derived, &m);

    if (r < 0)
        return r;
    if (req_given(rq, "version"))
        return complete_version(rq, tree, req_int(rq, "version"), &m);
    if (!m.public_only && k->versions[k->nversions - 1].public_only)
        return complete_version(rq, tree, k->latest, &m);
    return add_material(rq, tree, k->type, &m);
}

int transit_import_version_write(struct request *rq)
{
    struct slice name = req_str(rq, "name");
    const struct transit_key *k;
    struct json *tree;
    int r = transit_get(rq, name, &k);

    if (r == -ENOENT)
        return req_fail(rq, 400,
                        "no key found with name %s; to import a new key, use the import/ endpoint",
                        req_cstr(rq, "name"));
    if (r < 0)
        return r;
    if (!k->imported)
        return req_fail(rq, 400,
                        "the import_version endpoint can only be used with an imported key");
    r = transit_tree_get(rq, name, &tree);
    return r < 0 ? r : import_into(rq, k, tree);
}

/* One version of src under dst's newest public key. */
static int wrap_version(struct request *rq, const struct transit_version *dst,
                        const struct transit_key *src, const struct transit_version *v,
                        const EVP_MD *md, struct slice *ret)
{
    uint8_t aes[TRANSIT_KWP_KEY];
    struct slice plain, sealed, wrapped;
    uint8_t *both;
    int r;

    plain = transit_type_asymmetric(src->type) ? pkey_der(rq->arena, v->pkey, PKEY_PKCS8)
                                               : secret_slice(&v->key);
    if (v->public_only || !plain.n)
        return req_fail(rq, 400, "key version does not have a private counterpart");
    crypto_random(aes, sizeof(aes));
    r = rsa_oaep_seal(dst->pkey, md, rq->arena, slice_of(aes, sizeof(aes)), &sealed);
    if (r == 0)
        r = transit_kwp_seal(aes, rq->arena, plain, &wrapped);
    OPENSSL_cleanse(aes, sizeof(aes));
    if (r < 0)
        return r;
    both = arena_alloc(rq->arena, sealed.n + wrapped.n);
    if (!both)
        return -ENOMEM;
    memcpy(both, sealed.p, sealed.n);
    memcpy(both + sealed.n, wrapped.p, wrapped.n);
    *ret = text_to_base64(rq->arena, slice_of(both, sealed.n + wrapped.n));
    return 0;
}

static int byok_keys(struct request *rq, const struct transit_key **dst,
                     const struct transit_key **src)
{
    int r = transit_get(rq, req_str(rq, "destination"), dst);

    if (r == -ENOENT)
        return req_fail(rq, 400, "no such destination key to export to");
    if (r == 0)
        r = transit_get(rq, req_str(rq, "source"), src);
    if (r == -ENOENT)
        return req_fail(rq, 400, "no such source key for export");
    if (r < 0)
        return r;
    if (!(*src)->exportable)
        return req_fail(rq, 400, "key is not exportable");
    if ((*dst)->type->family != FAMILY_RSA)
        return req_fail(rq, 400, "unsupported key type in use; must be a rsa key");
    return 0;
}

int transit_byok_read(struct request *rq)
{
    struct json *keys = json_obj(rq->arena);
    const struct transit_key *dst, *src;
    struct slice text;
    const EVP_MD *md;
    int64_t first, last;
    int r = byok_keys(rq, &dst, &src);

    if (r == 0)
        r = read_hash(rq, "hash", &md);
    if (r == 0)
        r = transit_versions_asked(rq, src, &first, &last);
    if (r == 0)
        r = place_long(rq);
    if (r < 0)
        return r;
    for (int64_t n = first; n <= last; n++) {
        r = wrap_version(rq, transit_key_version(dst, dst->latest), src,
                         transit_key_version(src, n), md, &text);
        if (r < 0)
            return r;
        transit_versions_add(rq->arena, keys, n, json_str(rq->arena, text));
    }
    out_cstr(rq, "name", src->name);
    out_cstr(rq, "type", src->type->name);
    json_set_cstr(out(rq), "keys", keys);
    return 0;
}
