#include "vault/engine/transit/transit_pkey.h"

#include <openssl/crypto.h>
#include <openssl/err.h>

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
