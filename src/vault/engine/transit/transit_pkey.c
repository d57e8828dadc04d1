#include "vault/engine/transit/transit_pkey.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

static enum pkey_kind kind_of(const struct transit_type *t)
{
    return t->family == FAMILY_RSA ? PKEY_RSA : t->family == FAMILY_EC ? PKEY_EC : PKEY_ED25519;
}

int transit_pkey_make(const struct transit_type *t, EVP_PKEY **ret)
{
    assert(transit_type_asymmetric(t));
    *ret = pkey_generate(kind_of(t), t->bits);
    return *ret ? 0 : -EIO;
}

int transit_pkey_from_seed(const uint8_t seed[ED25519_BYTES], EVP_PKEY **ret)
{
    *ret = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, ED25519_BYTES);
    ERR_clear_error();
    return *ret ? 0 : -EIO;
}

int transit_pkey_fits(const struct transit_type *t, const EVP_PKEY *pkey, struct err *e)
{
    enum pkey_kind kind;
    int r = 0;

    if (pkey_kind_of(pkey, &kind) < 0 || kind != kind_of(t))
        r = err_set(e, ERR_USAGE, "invalid key type: expected %s", t->name);
    else if (t->family == FAMILY_RSA && EVP_PKEY_get_bits(pkey) != (int)t->bits)
        r = err_set(e, ERR_USAGE, "invalid key size: expected %u bytes, got %d bytes", t->bits / 8,
                    EVP_PKEY_get_size(pkey));
    else if (t->family == FAMILY_EC && pkey_curve_of_key(pkey) != pkey_curve_of_bits(t->bits))
        r = err_set(e, ERR_USAGE, "invalid curve: expected %s", t->group);
    ERR_clear_error();
    return r;
}

bool transit_pkey_whole(EVP_PKEY *pkey)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(pkey, NULL);
    bool good = ctx && EVP_PKEY_pairwise_check(ctx) == 1;

    EVP_PKEY_CTX_free(ctx);
    ERR_clear_error();
    return good;
}

int transit_pkey_ed25519_public(const EVP_PKEY *pkey, uint8_t ret[ED25519_BYTES])
{
    size_t n = ED25519_BYTES;
    int r = EVP_PKEY_get_raw_public_key(pkey, ret, &n) == 1 && n == ED25519_BYTES ? 0 : -EINVAL;

    ERR_clear_error();
    return r;
}

int transit_pkey_ed25519_private(const EVP_PKEY *pkey, uint8_t ret[ED25519_PRIVATE_BYTES])
{
    size_t n = ED25519_BYTES;

    if (EVP_PKEY_get_raw_private_key(pkey, ret, &n) != 1 || n != ED25519_BYTES) {
        ERR_clear_error();
        return -EINVAL;
    }
    return transit_pkey_ed25519_public(pkey, ret + ED25519_BYTES);
}

static EVP_PKEY_CTX *oaep_ctx(EVP_PKEY *pkey, const EVP_MD *md, int (*init)(EVP_PKEY_CTX *))
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(pkey, NULL);

    if (ctx && init(ctx) == 1 && EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_OAEP_PADDING) == 1 &&
        EVP_PKEY_CTX_set_rsa_oaep_md(ctx, md) == 1 && EVP_PKEY_CTX_set_rsa_mgf1_md(ctx, md) == 1)
        return ctx;
    EVP_PKEY_CTX_free(ctx);
    return NULL;
}

typedef int (*pkey_crypt_fn)(EVP_PKEY_CTX *, unsigned char *, size_t *, const unsigned char *,
                             size_t);

static int rsa_run(EVP_PKEY_CTX *ctx, pkey_crypt_fn crypt, EVP_PKEY *pkey, struct arena *a,
                   struct slice in, struct slice *ret)
{
    size_t n = (size_t)EVP_PKEY_get_size(pkey);
    uint8_t *out = arena_alloc(a, n);
    int r = -EINVAL;

    if (!out)
        r = -ENOMEM;
    else if (ctx && crypt(ctx, out, &n, in.p, in.n) == 1)
        r = 0;
    EVP_PKEY_CTX_free(ctx);
    ERR_clear_error();
    if (r == 0)
        *ret = slice_of(out, n);
    return r;
}

int transit_oaep_seal(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice plain,
                      struct slice *ret)
{
    return rsa_run(oaep_ctx(pkey, md, EVP_PKEY_encrypt_init), EVP_PKEY_encrypt, pkey, a, plain,
                   ret);
}

int transit_oaep_open(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice sealed,
                      struct slice *ret)
{
    return rsa_run(oaep_ctx(pkey, md, EVP_PKEY_decrypt_init), EVP_PKEY_decrypt, pkey, a, sealed,
                   ret);
}

/* OpenSSL 3.2 and later decrypt a bad padding to random bytes unless they are told otherwise. A
 * rewrap would then replace a ciphertext with garbage. */
static EVP_PKEY_CTX *pkcs1_ctx(EVP_PKEY *pkey, int (*init)(EVP_PKEY_CTX *))
{
    unsigned off = 0;
    const OSSL_PARAM params[] = {OSSL_PARAM_uint("implicit-rejection", &off), OSSL_PARAM_END};
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(pkey, NULL);

    if (ctx && init(ctx) == 1 && EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PADDING) == 1 &&
        EVP_PKEY_CTX_set_params(ctx, params) == 1)
        return ctx;
    EVP_PKEY_CTX_free(ctx);
    return NULL;
}

int transit_pkcs1_seal(EVP_PKEY *pkey, struct arena *a, struct slice plain, struct slice *ret)
{
    return rsa_run(pkcs1_ctx(pkey, EVP_PKEY_encrypt_init), EVP_PKEY_encrypt, pkey, a, plain, ret);
}

int transit_pkcs1_open(EVP_PKEY *pkey, struct arena *a, struct slice sealed, struct slice *ret)
{
    return rsa_run(pkcs1_ctx(pkey, EVP_PKEY_decrypt_init), EVP_PKEY_decrypt, pkey, a, sealed, ret);
}
