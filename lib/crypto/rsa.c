#include "crypto/rsa.h"

#include <openssl/err.h>
#include <openssl/rsa.h>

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

int rsa_oaep_seal(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice plain,
                  struct slice *ret)
{
    return rsa_run(oaep_ctx(pkey, md, EVP_PKEY_encrypt_init), EVP_PKEY_encrypt, pkey, a, plain,
                   ret);
}

int rsa_oaep_open(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice sealed,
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

int rsa_pkcs1_seal(EVP_PKEY *pkey, struct arena *a, struct slice plain, struct slice *ret)
{
    return rsa_run(pkcs1_ctx(pkey, EVP_PKEY_encrypt_init), EVP_PKEY_encrypt, pkey, a, plain, ret);
}

int rsa_pkcs1_open(EVP_PKEY *pkey, struct arena *a, struct slice sealed, struct slice *ret)
{
    return rsa_run(pkcs1_ctx(pkey, EVP_PKEY_decrypt_init), EVP_PKEY_decrypt, pkey, a, sealed, ret);
}
