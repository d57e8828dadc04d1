#include "crypto/signature.h"

#include <openssl/err.h>

bool signature_verifies(EVP_PKEY *key, const EVP_MD *md, struct slice message,
                        struct slice signature)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    const bool good = ctx && EVP_DigestVerifyInit(ctx, NULL, md, NULL, key) == 1 &&
                      EVP_DigestVerify(ctx, signature.p, signature.n, message.p, message.n) == 1;

    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    return good;
}
