#include "vault/engine/transit/transit_kwp.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#define WRAP_BLOCK 8

static int run(const uint8_t *key, struct arena *a, struct slice in, bool seal, struct slice *ret)
{
    EVP_CIPHER_CTX *ctx;
    uint8_t *out;
    int n = 0, last = 0;
    bool good;

    if (in.n == 0 || in.n > TRANSIT_KWP_MAX)
        return -EINVAL;
    out = arena_alloc(a, in.n + 2 * WRAP_BLOCK);
    ctx = EVP_CIPHER_CTX_new();
    if (!out || !ctx) {
        EVP_CIPHER_CTX_free(ctx);
        return -ENOMEM;
    }
    EVP_CIPHER_CTX_set_flags(ctx, EVP_CIPHER_CTX_FLAG_WRAP_ALLOW);
    good = EVP_CipherInit_ex(ctx, EVP_aes_256_wrap_pad(), NULL, key, NULL, seal) == 1 &&
           EVP_CipherUpdate(ctx, out, &n, in.p, (int)in.n) == 1 && n > 0 &&
           EVP_CipherFinal_ex(ctx, out + n, &last) == 1;
    EVP_CIPHER_CTX_free(ctx);
    ERR_clear_error();
    *ret = slice_of(out, (size_t)(n + last));
    return good ? 0 : -EINVAL;
}

int transit_kwp_seal(const uint8_t key[TRANSIT_KWP_KEY], struct arena *a, struct slice plain,
                     struct slice *ret)
{
    return run(key, a, plain, true, ret);
}

int transit_kwp_open(const uint8_t key[TRANSIT_KWP_KEY], struct arena *a, struct slice wrapped,
                     struct slice *ret)
{
    return run(key, a, wrapped, false, ret);
}
