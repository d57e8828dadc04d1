#include "jwt/keys.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/param_build.h>

#include "base/base64.h"
#include "crypto/ecdsa.h"
#include "crypto/x509/read.h"

#define KEY_BYTES_MAX      (JWS_RSA_BITS_MAX / 8)
#define EXPONENT_BYTES_MAX 8   /* OpenSSL refuses a longer one with a large modulus. */
#define POINT_MAX          133 /* of P-521: 1 + 2 * 66 */

/* pkey may be NULL. */
static int verify(const struct jwt *t, EVP_PKEY *pkey)
{
    struct jws_key k;

    if (jws_key_init(&k, jws_alg_find_public(t->alg), pkey, JWS_STRICT) < 0)
        return -EBADMSG;
    return jwt_verify_key(t, &k);
}

/* --- PEM --- */

static EVP_PKEY *key_of_pem(struct slice pem)
{
    /* A private key would be shown to whoever may read the configuration. */
    if (!pem.n || pem.n >= PKEY_PEM_MAX || memmem(pem.p, pem.n, "PRIVATE KEY", 11))
        return NULL;
    return x509_read_public_key_pem(pem);
}

int jwt_pem_check(struct slice pem, struct err *e)
{
    cleanup_pkey EVP_PKEY *pkey = key_of_pem(pem);
    struct jws_key k;

    if (!pkey)
        return err_set(e, ERR_CONFIG, "expected a public key or a certificate in PEM");
    for (size_t i = 0; jws_alg_nth(i); i++)
        if (jws_key_init(&k, jws_alg_nth(i), pkey, JWS_STRICT) == 0)
            return 0;
    return err_set(e, ERR_CONFIG, "expected RSA of %d to %d bits, P-256, P-384, P-521 or Ed25519",
                   JWS_RSA_BITS_MIN, JWS_RSA_BITS_MAX);
}

int jwt_verify_pem(const struct jwt *t, struct slice pem)
{
    cleanup_pkey EVP_PKEY *pkey = key_of_pem(pem);

    return verify(t, pkey);
}

/* --- JWK --- */

static void cleanup_bld_p(OSSL_PARAM_BLD **b)
{
    OSSL_PARAM_BLD_free(*b);
}
#define cleanup_bld __attribute__((cleanup(cleanup_bld_p)))

struct bytes {
    uint8_t p[KEY_BYTES_MAX];
    size_t n;
};

static bool member(const struct json *jwk, const char *name, struct bytes *ret)
{
    struct slice text = json_get_str(jwk, name);
    uint8_t room[KEY_BYTES_MAX + 3]; /* what base64 rounds up to */

    if (!text.n || text.n > base64_encoded_len(KEY_BYTES_MAX) ||
        base64url_decode(text, room, &ret->n) < 0 || ret->n > sizeof ret->p)
        return false;
    memcpy(ret->p, room, ret->n);
    return true;
}

static EVP_PKEY *from_params(const char *type, OSSL_PARAM_BLD *b)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *k = NULL;

    if (!params || !c || EVP_PKEY_fromdata_init(c) != 1 ||
        EVP_PKEY_fromdata(c, &k, EVP_PKEY_PUBLIC_KEY, params) != 1)
        k = NULL;
    EVP_PKEY_CTX_free(c);
    OSSL_PARAM_free(params);
    return k;
}

static EVP_PKEY *jwk_rsa(const struct json *jwk)
{
    cleanup_bld OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    struct bytes n, e;
    EVP_PKEY *k = NULL;

    if (!b || !member(jwk, "n", &n) || !member(jwk, "e", &e) || e.n > EXPONENT_BYTES_MAX)
        return NULL;
    BIGNUM *bn = BN_bin2bn(n.p, (int)n.n, NULL), *be = BN_bin2bn(e.p, (int)e.n, NULL);
    if (bn && be && OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, bn) == 1 &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, be) == 1)
        k = from_params("RSA", b);
    BN_free(bn);
    BN_free(be);
    return k;
}

static EVP_PKEY *jwk_ec(const struct json *jwk)
{
    static const int curve_bits[] = {256, 384, 521};
    cleanup_bld OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    struct bytes x, y;
    uint8_t point[POINT_MAX] = {POINT_CONVERSION_UNCOMPRESSED};

    if (!b || !member(jwk, "x", &x) || !member(jwk, "y", &y))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(curve_bits); i++) {
        const struct pkey_curve *curve = pkey_curve_of_bits(curve_bits[i]);
        size_t half = ecdsa_raw_bytes(curve->bits) / 2;
        if (!slice_eq_str(json_get_str(jwk, "crv"), curve->nist) || x.n != half || y.n != half)
            continue;
        memcpy(point + 1, x.p, half);
        memcpy(point + 1 + half, y.p, half);
        if (OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, curve->group, 0) &&
            OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * half))
            return from_params("EC", b);
    }
    return NULL;
}

static EVP_PKEY *jwk_okp(const struct json *jwk)
{
    struct bytes x;

    if (!slice_eq_str(json_get_str(jwk, "crv"), "Ed25519") || !member(jwk, "x", &x))
        return NULL;
    return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, x.p, x.n);
}

static EVP_PKEY *key_of_jwk(const struct json *jwk)
{
    static const struct {
        const char *kty;
        EVP_PKEY *(*make)(const struct json *jwk);
    } kinds[] = {{"RSA", jwk_rsa}, {"EC", jwk_ec}, {"OKP", jwk_okp}};
    EVP_PKEY *k = NULL;

    for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
        if (slice_eq_str(json_get_str(jwk, "kty"), kinds[i].kty))
            k = kinds[i].make(jwk);
    ERR_clear_error();
    return k;
}

int jwt_verify_jwk(const struct jwt *t, const struct json *jwk)
{
    struct slice alg = json_get_str(jwk, "alg"), use = json_get_str(jwk, "use");

    if ((alg.n && !slice_eq(alg, t->alg)) || (use.n && !slice_eq_str(use, "sig")))
        return -EBADMSG;
    cleanup_pkey EVP_PKEY *k = key_of_jwk(jwk);
    return verify(t, k);
}

int jwt_verify_set(const struct jwt *t, const struct json *set)
{
    size_t tried = 0;

    json_each (jwk, json_get(set, "keys")) {
        if (t->kid.n && !slice_eq(json_get_str(jwk, "kid"), t->kid))
            continue;
        if (tried++ == JWT_KEYS_MAX)
            break;
        if (jwt_verify_jwk(t, jwk) == 0)
            return 0;
    }
    return tried ? -EBADMSG : -ENOENT;
}
