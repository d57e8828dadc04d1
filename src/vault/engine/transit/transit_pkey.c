#include "vault/engine/transit/transit_pkey.h"

#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

int transit_pkey_make_rsa(unsigned bits, EVP_PKEY **ret)
{
    *ret = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)bits);
    ERR_clear_error();
    return *ret ? 0 : -EIO;
}

int transit_pkey_make(const struct transit_type *t, EVP_PKEY **ret)
{
    assert(transit_type_asymmetric(t));
    if (t->family == FAMILY_RSA)
        return transit_pkey_make_rsa(t->bits, ret);
    if (t->family == FAMILY_EC)
        *ret = EVP_PKEY_Q_keygen(NULL, NULL, "EC", t->group);
    else
        *ret = EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    ERR_clear_error();
    return *ret ? 0 : -EIO;
}

int transit_pkey_from_seed(const uint8_t seed[ED25519_BYTES], EVP_PKEY **ret)
{
    *ret = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, ED25519_BYTES);
    ERR_clear_error();
    return *ret ? 0 : -EIO;
}

int transit_pkey_read_private(struct slice der, EVP_PKEY **ret)
{
    const uint8_t *p = der.p;
    PKCS8_PRIV_KEY_INFO *info;

    *ret = NULL;
    if (der.n == 0 || der.n > TRANSIT_DER_MAX)
        return -EINVAL;
    info = d2i_PKCS8_PRIV_KEY_INFO(NULL, &p, (long)der.n);
    if (info && p == der.p + der.n)
        *ret = EVP_PKCS82PKEY(info);
    PKCS8_PRIV_KEY_INFO_free(info);
    ERR_clear_error();
    return *ret ? 0 : -EINVAL;
}

int transit_pkey_read_public(struct slice der, EVP_PKEY **ret)
{
    const uint8_t *p = der.p;
    EVP_PKEY *pkey;

    *ret = NULL;
    if (der.n == 0 || der.n > TRANSIT_DER_MAX)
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

int transit_pkey_read_public_pem(struct slice pem, EVP_PKEY **ret)
{
    BIO *bio;

    *ret = NULL;
    if (pem.n == 0 || pem.n > 2 * TRANSIT_DER_MAX)
        return -EINVAL;
    bio = BIO_new_mem_buf(pem.p, (int)pem.n);
    if (bio)
        *ret = PEM_read_bio_PUBKEY(bio, NULL, NULL, NULL);
    BIO_free(bio);
    ERR_clear_error();
    return *ret ? 0 : -EINVAL;
}

static int family_id(enum transit_family f)
{
    return f == FAMILY_RSA ? EVP_PKEY_RSA : f == FAMILY_EC ? EVP_PKEY_EC : EVP_PKEY_ED25519;
}

/* OpenSSL answers with its own name of the curve ("prime256v1"): compared as numbers. */
static bool on_curve(const struct transit_type *t, const EVP_PKEY *pkey)
{
    char group[64];

    return EVP_PKEY_get_utf8_string_param(pkey, OSSL_PKEY_PARAM_GROUP_NAME, group, sizeof(group),
                                          NULL) == 1 &&
           OBJ_txt2nid(group) != NID_undef && OBJ_txt2nid(group) == EC_curve_nist2nid(t->group);
}

int transit_pkey_fits(const struct transit_type *t, const EVP_PKEY *pkey, struct err *e)
{
    int r = 0;

    if (EVP_PKEY_get_base_id(pkey) != family_id(t->family))
        r = err_set(e, ERR_USAGE, "invalid key type: expected %s", t->name);
    else if (t->family == FAMILY_RSA && EVP_PKEY_get_bits(pkey) != (int)t->bits)
        r = err_set(e, ERR_USAGE, "invalid key size: expected %u bytes, got %d bytes", t->bits / 8,
                    EVP_PKEY_get_size(pkey));
    else if (t->family == FAMILY_EC && !on_curve(t, pkey))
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

/* OpenSSL's bytes into the arena; its own are zeroed, they may be a private key. */
static struct slice into_arena(struct arena *a, uint8_t *p, int n)
{
    void *copy = n > 0 ? arena_dup(a, p, (size_t)n) : NULL;

    if (n > 0)
        OPENSSL_clear_free(p, (size_t)n);
    ERR_clear_error();
    return copy ? slice_of(copy, (size_t)n) : SLICE_EMPTY;
}

struct slice transit_pkey_private_der(struct arena *a, EVP_PKEY *pkey)
{
    PKCS8_PRIV_KEY_INFO *info = EVP_PKEY2PKCS8(pkey);
    uint8_t *p = NULL;
    int n = info ? i2d_PKCS8_PRIV_KEY_INFO(info, &p) : 0;

    PKCS8_PRIV_KEY_INFO_free(info);
    return into_arena(a, p, n);
}

struct slice transit_pkey_public_der(struct arena *a, EVP_PKEY *pkey)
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

struct slice transit_pkey_pem(struct arena *a, EVP_PKEY *pkey, enum pkey_pem what)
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

static int oaep_run(EVP_PKEY_CTX *ctx, pkey_crypt_fn crypt, EVP_PKEY *pkey, struct arena *a,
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
    return oaep_run(oaep_ctx(pkey, md, EVP_PKEY_encrypt_init), EVP_PKEY_encrypt, pkey, a, plain,
                    ret);
}

int transit_oaep_open(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice sealed,
                      struct slice *ret)
{
    return oaep_run(oaep_ctx(pkey, md, EVP_PKEY_decrypt_init), EVP_PKEY_decrypt, pkey, a, sealed,
                    ret);
}
