/*
 * jwt_testing: keys and signed tokens for tests, and the examples of the RFCs. The tokens are
 * signed by OpenSSL directly, so that they can judge jws.c. Included behind cmocka.h.
 */
#ifndef JWT_JWT_TESTING_H
#define JWT_JWT_TESTING_H

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "base/base64.h"
#include "base/util.h"
#include "jwt/keys.h"

/* RFC 7515 appendix A.2 and A.3: one payload, expired in 2011. */
#define RFC7515_PAYLOAD                                                                            \
    "eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFt"                             \
    "cGxlLmNvbS9pc19yb290Ijp0cnVlfQ"
#define RFC7515_EXP 1300819380
#define RFC7515_RSA_JWK                                                                            \
    "{\"kty\":\"RSA\",\"kid\":\"rsa\",\"e\":\"AQAB\",\"n\":\""                                     \
    "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-"                            \
    "Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWv"                             \
    "G6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5rexMdbBYUs"                              \
    "LA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9"                              \
    "kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kz"                              \
    "k2PAcDTW9gb54h4FRWyuXpoQ\"}"
#define RFC7515_RS256                                                                              \
    "eyJhbGciOiJSUzI1NiJ9." RFC7515_PAYLOAD "."                                                    \
    "cC4hiUPoj9Eetdgtv3hF80EGrhuB__dzERat0XF9g2VtQgr9PJbu3XOiZj5RZmh7"                             \
    "AAuHIm4Bh-0Qc_lF5YKt_O8W2Fp5jujGbds9uJdbF9CUAr7t1dnZcAcQjbKBYNX4"                             \
    "BAynRFdiuB--f_nZLgrnbyTyWzO75vRK5h6xBArLIARNPvkSjtQBMHlb1L07Qe7K"                             \
    "0GarZRmB_eSN9383LcOLn6_dO--xi12jzDwusC-eOkHWEsqtFZESc6BfI7noOPqv"                             \
    "hJ1phCnvWh6IeYI2w9QOYEUipUTI8np6LbgGY9Fs98rqVt5AXLIhWkWywlVmtVrB"                             \
    "p0igcN_IoypGlUPQGe77Rw"
#define RFC7515_EC_JWK                                                                             \
    "{\"kty\":\"EC\",\"kid\":\"ec\",\"crv\":\"P-256\","                                            \
    "\"x\":\"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU\","                                       \
    "\"y\":\"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0\"}"
#define RFC7515_ES256                                                                              \
    "eyJhbGciOiJFUzI1NiJ9." RFC7515_PAYLOAD "."                                                    \
    "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSA"                             \
    "pmWQxfKTUJqPP3-Kg6NU1Q"
/* RFC 8037 appendix A.4: the payload is a sentence, no claims. */
#define RFC8037_JWK                                                                                \
    "{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"x\":\"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo\"}"
#define RFC8037_SIGNED "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc"
#define RFC8037_SIGNATURE                                                                          \
    "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg"

UNUSED static EVP_PKEY *jwt_test_key(const char *alg)
{
    if (alg[0] == 'R' || alg[0] == 'P')
        return pkey_generate(PKEY_RSA, 2048);
    if (!strcmp(alg, "EdDSA"))
        return pkey_generate(PKEY_ED25519, 0);
    return pkey_generate(PKEY_EC, jws_alg_find(slice_str(alg))->curve_bits);
}

/* The caller frees. */
UNUSED static char *jwt_test_pem(EVP_PKEY *k)
{
    BIO *out = BIO_new(BIO_s_mem());
    char *p;

    PEM_write_bio_PUBKEY(out, k);
    long n = BIO_get_mem_data(out, &p);
    char *pem = xasprintf("%.*s", (int)n, p);
    BIO_free(out);
    return pem;
}

UNUSED static char *jwt_test_base64url(const void *p, size_t n)
{
    char *text = xcalloc(1, base64_encoded_len(n) + 1);

    base64_encode(p, n, text);
    for (char *c = text; *c; c++)
        *c = *c == '+' ? '-' : *c == '/' ? '_' : *c == '=' ? 0 : *c;
    return text;
}

/* DER to r and s side by side. */
static size_t jwt_test_raw(uint8_t *sig, size_t n, size_t half)
{
    const uint8_t *p = sig;
    ECDSA_SIG *s = d2i_ECDSA_SIG(NULL, &p, (long)n);

    BN_bn2binpad(ECDSA_SIG_get0_r(s), sig, (int)half);
    BN_bn2binpad(ECDSA_SIG_get0_s(s), sig + half, (int)half);
    ECDSA_SIG_free(s);
    return 2 * half;
}

/* A token signed with alg, which is in the header as it is; more: further members, "" for none. The
 * caller frees. */
UNUSED static char *jwt_test_token(EVP_PKEY *k, const char *alg, const char *more,
                                   const char *claims)
{
    cleanup_free char *header = xasprintf("{\"alg\":\"%s\"%s}", alg, more);
    cleanup_free char *h = jwt_test_base64url(header, strlen(header));
    cleanup_free char *c = jwt_test_base64url(claims, strlen(claims));
    cleanup_free char *text = xasprintf("%s.%s", h, c);
    cleanup_free char *digest = xasprintf("SHA%s", alg + 2);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *p;
    uint8_t sig[1024];
    size_t n = sizeof sig;

    EVP_DigestSignInit_ex(ctx, &p, alg[0] == 'E' && alg[1] == 'd' ? NULL : digest, NULL, NULL, k,
                          NULL);
    if (alg[0] == 'P') {
        EVP_PKEY_CTX_set_rsa_padding(p, RSA_PKCS1_PSS_PADDING);
        EVP_PKEY_CTX_set_rsa_pss_saltlen(p, RSA_PSS_SALTLEN_DIGEST);
    }
    if (EVP_DigestSign(ctx, sig, &n, (const uint8_t *)text, strlen(text)) != 1)
        abort();
    EVP_MD_CTX_free(ctx);
    if (alg[0] == 'E' && alg[1] == 'S')
        n = jwt_test_raw(sig, n, !strcmp(alg, "ES256") ? 32 : !strcmp(alg, "ES384") ? 48 : 66);
    cleanup_free char *s = jwt_test_base64url(sig, n);
    return xasprintf("%s.%s", text, s);
}

#endif
