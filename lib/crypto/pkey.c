#include "crypto/pkey.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

int pkey_make_ec(const char *curve, EVP_PKEY **ret)
{
    *ret = EVP_PKEY_Q_keygen(NULL, NULL, "EC", curve);
    ERR_clear_error();
    return *ret ? 0 : -EIO;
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

int pkey_read_public_pem(struct slice pem, EVP_PKEY **ret)
{
    BIO *bio;

    *ret = NULL;
    if (pem.n == 0 || pem.n > 2 * PKEY_DER_MAX)
        return -EINVAL;
    bio = BIO_new_mem_buf(pem.p, (int)pem.n);
    if (bio)
        *ret = PEM_read_bio_PUBKEY(bio, NULL, NULL, NULL);
    BIO_free(bio);
    ERR_clear_error();
    return *ret ? 0 : -EINVAL;
}

/* OpenSSL's bytes into the arena; its own are zeroed, they may be a private key. */
static struct slice into_arena(struct arena *a, uint8_t *p, int n)
{
    void *copy = n > 0 ? arena_dup(a, p, (size_t)n) : NULL;

    if (n > 0)
        OPENSSL_clear_free(p, (size_t)n);
    ERR_clear_error();
    return copy ? slice_of(copy, (size_t)n) : SLICE_EMPTY;
}

struct slice pkey_private_der(struct arena *a, EVP_PKEY *pkey)
{
    PKCS8_PRIV_KEY_INFO *info = EVP_PKEY2PKCS8(pkey);
    uint8_t *p = NULL;
    int n = info ? i2d_PKCS8_PRIV_KEY_INFO(info, &p) : 0;

    PKCS8_PRIV_KEY_INFO_free(info);
    return into_arena(a, p, n);
}

struct slice pkey_public_der(struct arena *a, EVP_PKEY *pkey)
{
    uint8_t *p = NULL;
    int n = i2d_PUBKEY(pkey, &p);

    return into_arena(a, p, n);
}

static int write_pem(BIO *bio, EVP_PKEY *pkey, enum pkey_pem what)
{
    if (what == PEM_PUBLIC)
        return PEM_write_bio_PUBKEY(bio, pkey);
    if (what == PEM_PKCS8)
        return PEM_write_bio_PrivateKey(bio, pkey, NULL, NULL, 0, NULL, NULL);
    return PEM_write_bio_PrivateKey_traditional(bio, pkey, NULL, NULL, 0, NULL, NULL);
}

struct slice pkey_pem(struct arena *a, EVP_PKEY *pkey, enum pkey_pem what)
{
    BIO *bio = BIO_new(BIO_s_secmem()); /* zeroed when freed */
    char *p = NULL;
    long n = 0;
    void *copy = NULL;

    if (bio && write_pem(bio, pkey, what) == 1)
        n = BIO_get_mem_data(bio, &p);
    if (n > 0)
        copy = arena_dup(a, p, (size_t)n);
    BIO_free(bio);
    ERR_clear_error();
    return copy ? slice_of(copy, (size_t)n) : SLICE_EMPTY;
}
