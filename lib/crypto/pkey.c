#include "crypto/pkey.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "crypto/pem.h"

static const struct pkey_curve curves[] = {
    {224, 256, "P-224", SN_secp224r1, "1.3.132.0.33"},
    {256, 256, "P-256", SN_X9_62_prime256v1, "1.2.840.10045.3.1.7"},
    {384, 384, "P-384", SN_secp384r1, "1.3.132.0.34"},
    {521, 512, "P-521", SN_secp521r1, "1.3.132.0.35"},
};

int pkey_kind_of(const EVP_PKEY *key, enum pkey_kind *ret)
{
    static const int ids[] = {
        [PKEY_RSA] = EVP_PKEY_RSA, [PKEY_EC] = EVP_PKEY_EC, [PKEY_ED25519] = EVP_PKEY_ED25519};
    int id = EVP_PKEY_get_base_id(key);

    for (size_t i = 0; i < ARRAY_LEN(ids); i++)
        if (ids[i] == id) {
            *ret = (enum pkey_kind)i;
            return 0;
        }
    return -EINVAL;
}

const struct pkey_curve *pkey_curve_of_bits(int64_t bits)
{
    for (size_t i = 0; i < ARRAY_LEN(curves); i++)
        if (curves[i].bits == bits)
            return &curves[i];
    return NULL;
}

const struct pkey_curve *pkey_curve_of_key(const EVP_PKEY *key)
{
    char name[64];

    if (EVP_PKEY_get_group_name(key, name, sizeof name, NULL) != 1) {
        ERR_clear_error();
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_LEN(curves); i++)
        if (strcmp(curves[i].group, name) == 0 || strcmp(curves[i].nist, name) == 0)
            return &curves[i];
    return NULL;
}

EVP_PKEY *pkey_generate(enum pkey_kind kind, int64_t bits)
{
    const struct pkey_curve *curve = pkey_curve_of_bits(bits);
    EVP_PKEY *key = NULL;

    if (kind == PKEY_RSA && bits > 0 && bits <= (int64_t)8 * PKEY_SIGNATURE_MAX)
        key = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)bits);
    else if (kind == PKEY_EC && curve)
        key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", curve->nist);
    else if (kind == PKEY_ED25519)
        key = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    ERR_clear_error();
    return key;
}

int pkey_read_private(struct slice der, EVP_PKEY **ret)
{
    const uint8_t *p = der.p;
    PKCS8_PRIV_KEY_INFO *info;

    *ret = NULL;
    if (der.n == 0 || der.n > PKEY_DER_MAX)
        return -EINVAL;
    info = d2i_PKCS8_PRIV_KEY_INFO(NULL, &p, (long)der.n);
    if (info && p == der.p + der.n)
        *ret = EVP_PKCS82PKEY(info);
    PKCS8_PRIV_KEY_INFO_free(info);
    ERR_clear_error();
    return *ret ? 0 : -EINVAL;
}

int pkey_read_public(struct slice der, EVP_PKEY **ret)
{
    const uint8_t *p = der.p;
    EVP_PKEY *pkey;

    *ret = NULL;
    if (der.n == 0 || der.n > PKEY_DER_MAX)
        return -EINVAL;
    pkey = d2i_PUBKEY(NULL, &p, (long)der.n);
    ERR_clear_error();
    if (!pkey || p != der.p + der.n) {
        EVP_PKEY_free(pkey);
        return -EINVAL;
    }
    *ret = pkey;
    return 0;
}

int pkey_read_private_any(struct slice der, EVP_PKEY **ret)
{
    *ret = der.n ? d2i_AutoPrivateKey(NULL, &der.p, (long)der.n) : NULL;
    ERR_clear_error();
    return *ret ? 0 : -EINVAL;
}

int pkey_read_private_pem(struct slice pem, EVP_PKEY **ret)
{
    cleanup_pem BIO *bio = pem_open(pem);

    *ret = bio ? PEM_read_bio_PrivateKey(bio, NULL, pem_no_passphrase, NULL) : NULL;
    return *ret ? 0 : -EINVAL;
}

int pkey_read_public_pem(struct slice pem, EVP_PKEY **ret)
{
    cleanup_pem BIO *bio = pem.n <= PKEY_PEM_MAX ? pem_open(pem) : NULL;

    *ret = bio ? PEM_read_bio_PUBKEY(bio, NULL, pem_no_passphrase, NULL) : NULL;
    return *ret ? 0 : -EINVAL;
}
