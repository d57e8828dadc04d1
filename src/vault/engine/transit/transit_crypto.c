#include "crypto/rsa.h"
#include "vault/engine/transit/transit_crypto.h"

#include <openssl/crypto.h>

#include "crypto/digest.h"

#define KEY_BYTES_MAX  32
#define HMAC_KEY_BYTES 32

/* What one operation works with: the version's own cipher, or one made for the context. */
struct cipher {
    struct aead *aead;
    struct aead *own; /* to be freed */
    uint8_t hmac[HMAC_KEY_BYTES];
};

int transit_derive(const struct transit_version *v, struct slice context, uint8_t *out, size_t n,
                   struct err *e)
{
    if (context.n == 0)
        return err_set(e, ERR_USAGE,
                       "missing 'context' for key derivation; the key was created using a derived "
                       "key, which means additional, per-request information must be included in "
                       "order to perform operations with the key");
    hkdf_sha256(secret_slice(&v->key), SLICE_EMPTY, context, out, n);
    return 0;
}

/* One block of the KDF in counter mode of SP 800-108, with a counter that starts at 0. */
static void derive_by_counter(const struct transit_version *v, struct slice context,
                              uint8_t out[SHA256_BYTES])
{
    static const uint8_t counter[4] = {0}, bits[4] = {0, 0, 1, 0};
    size_t n = sizeof counter + context.n + sizeof bits;
    cleanup_free uint8_t *input = xmalloc(n);

    memcpy(input, counter, sizeof counter);
    memcpy(input + sizeof counter, context.p, context.n);
    memcpy(input + n - sizeof bits, bits, sizeof bits);
    hmac_sha256(secret_slice(&v->key), slice_of(input, n), out);
}

static int cipher_init(struct cipher *c, const struct transit_key *k,
                       const struct transit_version *v, struct slice context, struct err *e)
{
    uint8_t derived[KEY_BYTES_MAX + HMAC_KEY_BYTES];
    size_t n = k->type->key_bytes;
    int r;

    *c = (struct cipher){.aead = v->aead};
    if (!k->derived)
        return 0;
    r = transit_derive(v, context, derived, n + (k->convergent ? HMAC_KEY_BYTES : 0), e);
    if (r < 0)
        return r;
    if (k->counter_kdf)
        derive_by_counter(v, context, derived);
    c->aead = c->own = aead_new(k->type->aead, slice_of(derived, n));
    memcpy(c->hmac, derived + n, HMAC_KEY_BYTES);
    OPENSSL_cleanse(derived, sizeof(derived));
    return c->own ? 0 : err_set(e, ERR_INTERNAL, "cipher is not available");
}

static void cipher_deinit(struct cipher *c)
{
    aead_free(c->own);
    OPENSSL_cleanse(c->hmac, sizeof(c->hmac));
}

/* Of a convergent key by plaintext and associated data: with one nonce for two tags, which GCM
 * makes of both, its authentication key shows (SP 800-38D, appendix A). The associated data makes a
 * key of its own, so that no plaintext alone comes to the same nonce. */
static void choose_nonce(const struct cipher *c, const struct transit_key *k, struct slice ad,
                         struct slice plain, uint8_t nonce[AEAD_NONCE_BYTES])
{
    uint8_t key[SHA256_BYTES], sum[SHA256_BYTES];

    if (!k->convergent) {
        crypto_random(nonce, AEAD_NONCE_BYTES);
        return;
    }
    memcpy(key, c->hmac, sizeof(key));
    if (ad.n)
        hmac_sha256(slice_of(c->hmac, sizeof(c->hmac)), ad, key);
    hmac_sha256(slice_of(key, sizeof(key)), plain, sum);
    memcpy(nonce, sum, AEAD_NONCE_BYTES);
    OPENSSL_cleanse(key, sizeof(key));
}

static int seal(const struct transit_key *k, const struct transit_version *v, struct arena *a,
                const struct transit_args *in, struct slice plain, struct slice *ret, struct err *e)
{
    size_t n = AEAD_NONCE_BYTES + plain.n + AEAD_TAG_BYTES;
    uint8_t *out = arena_alloc(a, n);
    struct cipher c;
    int r;

    if (!out)
        return -ENOMEM;
    if (in->nonce.n)
        return err_set(e, ERR_USAGE, "nonce provided when not allowed");
    r = cipher_init(&c, k, v, in->context, e);
    if (r == 0) {
        choose_nonce(&c, k, in->ad, plain, out);
        r = aead_seal(c.aead, out, in->ad, plain, out + AEAD_NONCE_BYTES);
        if (r < 0)
            r = err_set(e, ERR_INTERNAL, "encryption failed");
    }
    cipher_deinit(&c);
    *ret = slice_of(out, n);
    return r;
}

static bool wants_pkcs1(const struct transit_args *in)
{
    return slice_eq_str(in->padding, "pkcs1v15");
}

static int check_padding(const struct transit_key *k, const struct transit_args *in, struct err *e)
{
    if (in->padding.n && !slice_eq_str(in->padding, "oaep") && !wants_pkcs1(in))
        return err_set(e, ERR_USAGE, "unknown padding scheme: expected oaep or pkcs1v15");
    if (wants_pkcs1(in) && k->type->family != FAMILY_RSA)
        return err_set(e, ERR_USAGE, "unsupported key type %s for a padding scheme", k->type->name);
    return 0;
}

static int seal_rsa(const struct transit_version *v, struct arena *a, const struct transit_args *in,
                    struct slice plain, struct slice *ret, struct err *e)
{
    int r = wants_pkcs1(in) ? rsa_pkcs1_seal(v->pkey, a, plain, ret)
                            : rsa_oaep_seal(v->pkey, EVP_sha256(), a, plain, ret);

    if (r == -EINVAL)
        return err_set(e, ERR_USAGE,
                       "failed to RSA encrypt the plaintext: crypto/rsa: message too long for RSA "
                       "key size");
    return r;
}

int transit_encrypt(const struct transit_key *k, struct arena *a, const struct transit_args *in,
                    struct slice plain, struct slice *ret, struct err *e)
{
    const struct transit_version *v;
    struct slice sealed;
    int r;

    if (!k->type->encrypts)
        return err_set(e, ERR_USAGE, "message encryption not supported for key type %s",
                       k->type->name);
    r = check_padding(k, in, e);
    if (r == 0)
        r = transit_key_choose(k, in->version, "encryption", &v, e);
    if (r < 0)
        return r;
    r = k->type->family == FAMILY_RSA ? seal_rsa(v, a, in, plain, &sealed, e)
                                      : seal(k, v, a, in, plain, &sealed, e);
    if (r < 0)
        return r;
    *ret = transit_text(a, v->number, sealed, TEXT_STD);
    return ret->p ? 0 : -ENOMEM;
}

int transit_text_version(const struct transit_key *k, struct slice text, const char *what,
                         const struct transit_version **ret, struct slice *ret_body, struct err *e)
{
    int64_t number;
    int r = transit_text_split(text, what, &number, ret_body, e);

    if (r < 0)
        return r;
    if (number == 0)
        number = 1; /* the first implementation counted from 0 */
    if (number > k->latest)
        return err_set(e, ERR_USAGE, "invalid %s: version is too new", what);
    if (number < k->min_decryption)
        return err_set(e, ERR_USAGE, "%s", TRANSIT_TOO_OLD);
    *ret = transit_key_version(k, number);
    return *ret ? 0 : err_set(e, ERR_INTERNAL, "the key version cannot be read");
}

static int open_aead(const struct transit_key *k, const struct transit_version *v, struct arena *a,
                     const struct transit_args *in, struct slice sealed, struct slice *ret,
                     struct err *e)
{
    struct slice body;
    struct cipher c;
    uint8_t *out;
    int r;

    if (sealed.n < AEAD_NONCE_BYTES)
        return err_set(e, ERR_USAGE, "invalid ciphertext length");
    body = slice_skip(sealed, AEAD_NONCE_BYTES);
    if (body.n < AEAD_TAG_BYTES)
        return err_set(e, ERR_USAGE, "%s", k->type->open_error);
    out = arena_alloc(a, body.n - AEAD_TAG_BYTES);
    if (!out)
        return -ENOMEM;
    r = cipher_init(&c, k, v, in->context, e);
    if (r == 0 && aead_open(c.aead, sealed.p, in->ad, body, out) < 0)
        r = err_set(e, ERR_USAGE, "%s", k->type->open_error);
    cipher_deinit(&c);
    *ret = slice_of(out, body.n - AEAD_TAG_BYTES);
    return r;
}

static int open_rsa(const struct transit_version *v, struct arena *a, const struct transit_args *in,
                    struct slice sealed, struct slice *ret, struct err *e)
{
    int r;

    if (v->public_only)
        return err_set(
            e, ERR_USAGE,
            "cannot decrypt ciphertext, key version does not have a private counterpart");
    r = wants_pkcs1(in) ? rsa_pkcs1_open(v->pkey, a, sealed, ret)
                        : rsa_oaep_open(v->pkey, EVP_sha256(), a, sealed, ret);
    if (r == -EINVAL)
        return err_set(e, ERR_USAGE,
                       "failed to RSA decrypt the ciphertext: crypto/rsa: decryption error");
    return r;
}

int transit_decrypt(const struct transit_key *k, struct arena *a, const struct transit_args *in,
                    struct slice text, struct slice *ret, struct err *e)
{
    const struct transit_version *v;
    struct slice body, sealed;
    int r;

    if (!k->type->encrypts)
        return err_set(e, ERR_USAGE, "message decryption not supported for key type %s",
                       k->type->name);
    r = check_padding(k, in, e);
    if (r == 0)
        r = transit_text_version(k, text, "ciphertext", &v, &body, e);
    if (r < 0)
        return r;
    r = text_base64(a, body, &sealed);
    if (r == -EINVAL)
        return err_set(e, ERR_USAGE, "invalid ciphertext: could not decode base64");
    if (r < 0)
        return r;
    return k->type->family == FAMILY_RSA ? open_rsa(v, a, in, sealed, ret, e)
                                         : open_aead(k, v, a, in, sealed, ret, e);
}
