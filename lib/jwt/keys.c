/* jwt_key: the half of jwt_token that knows keys. */
#include <openssl/bio.h>
#include <openssl/core_names.h>
#include <openssl/decoder.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "base/base64.h"
#include "jwt/jwt_text.h"

#define KEY_BYTES_MAX (JWT_RSA_BITS_MAX / 8)

static void cleanup_key_p(EVP_PKEY **k)
{
    EVP_PKEY_free(*k);
}
static void cleanup_ctx_p(EVP_MD_CTX **c)
{
    EVP_MD_CTX_free(*c);
}
static void cleanup_bio_p(BIO **b)
{
    BIO_free(*b);
}
static void cleanup_x509_p(X509 **x)
{
    X509_free(*x);
}
static void cleanup_sig_p(ECDSA_SIG **s)
{
    ECDSA_SIG_free(*s);
}
static void cleanup_bld_p(OSSL_PARAM_BLD **b)
{
    OSSL_PARAM_BLD_free(*b);
}
static void cleanup_params_p(OSSL_PARAM **p)
{
    OSSL_PARAM_free(*p);
}
static void cleanup_pctx_p(EVP_PKEY_CTX **c)
{
    EVP_PKEY_CTX_free(*c);
}
#define cleanup_key    __attribute__((cleanup(cleanup_key_p)))
#define cleanup_ctx    __attribute__((cleanup(cleanup_ctx_p)))
#define cleanup_bio    __attribute__((cleanup(cleanup_bio_p)))
#define cleanup_x509   __attribute__((cleanup(cleanup_x509_p)))
#define cleanup_sig    __attribute__((cleanup(cleanup_sig_p)))
#define cleanup_bld    __attribute__((cleanup(cleanup_bld_p)))
#define cleanup_params __attribute__((cleanup(cleanup_params_p)))
#define cleanup_pctx   __attribute__((cleanup(cleanup_pctx_p)))

enum kind { KIND_RSA, KIND_PSS, KIND_EC, KIND_ED };

/* RFC 7518 section 3.1 without its HS* and "none"; RFC 8037. */
static const struct alg {
    const char *name;
    enum kind kind;
    const char *digest;
    const char *group; /* EC: the one curve of it */
    size_t half;       /* EC: bytes of r, of s */
} algs[] = {
    {"RS256", KIND_RSA, "SHA256", NULL, 0},
    {"RS384", KIND_RSA, "SHA384", NULL, 0},
    {"RS512", KIND_RSA, "SHA512", NULL, 0},
    {"PS256", KIND_PSS, "SHA256", NULL, 0},
    {"PS384", KIND_PSS, "SHA384", NULL, 0},
    {"PS512", KIND_PSS, "SHA512", NULL, 0},
    {"ES256", KIND_EC, "SHA256", SN_X9_62_prime256v1, 32},
    {"ES384", KIND_EC, "SHA384", SN_secp384r1, 48},
    {"ES512", KIND_EC, "SHA512", SN_secp521r1, 66},
    {"EdDSA", KIND_ED, NULL, NULL, 0},
};

static const struct alg *find_alg(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(algs); i++)
        if (slice_eq_str(name, algs[i].name))
            return &algs[i];
    return NULL;
}

bool jwt_alg_known(struct slice name)
{
    return find_alg(name);
}

int jwt_reject(struct err *e, const char *why)
{
    return err_set(e, ERR_MALFORMED, "%s", why);
}

static bool url_alphabet(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];
        if (!((c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
              c == '-' || c == '_'))
            return false;
    }
    return true;
}

int jwt_base64url(struct arena *a, struct slice text, struct slice *ret)
{
    uint8_t *out = arena_alloc(a, base64_decoded_max(text.n) + 1);
    size_t n;

    if (!out || !url_alphabet(text) || base64_decode_any(text, out, &n) < 0)
        return -EINVAL;
    *ret = slice_of(out, n);
    return 0;
}

/*
 * Keys.
 */

static EVP_PKEY *key_of_certificate(BIO *in)
{
    cleanup_x509 X509 *x = PEM_read_bio_X509(in, NULL, NULL, NULL);

    return x ? X509_get_pubkey(x) : NULL;
}

/* "PUBLIC KEY" and "RSA PUBLIC KEY". */
static EVP_PKEY *key_of_public(BIO *in)
{
    EVP_PKEY *k = NULL;
    OSSL_DECODER_CTX *c =
        OSSL_DECODER_CTX_new_for_pkey(&k, "PEM", NULL, NULL, EVP_PKEY_PUBLIC_KEY, NULL, NULL);

    if (c)
        (void)OSSL_DECODER_from_bio(c, in);
    OSSL_DECODER_CTX_free(c);
    return k;
}

static EVP_PKEY *key_of_pem(struct slice pem)
{
    static EVP_PKEY *(*const readers[])(BIO *) = {key_of_public, key_of_certificate};
    EVP_PKEY *k = NULL;

    /* Half of a pair would be shown to whoever may read the configuration. */
    if (pem.n && memmem(pem.p, pem.n, "PRIVATE KEY", 11))
        return NULL;
    for (size_t i = 0; !k && pem.n && pem.n < JWT_TEXT_MAX && i < ARRAY_LEN(readers); i++) {
        cleanup_bio BIO *in = BIO_new_mem_buf(pem.p, (int)pem.n);
        k = in ? readers[i](in) : NULL;
    }
    ERR_clear_error();
    return k;
}

static bool rsa_fits(const EVP_PKEY *k)
{
    int bits = EVP_PKEY_get_bits(k);

    return EVP_PKEY_is_a(k, "RSA") && bits >= JWT_RSA_BITS_MIN && bits <= JWT_RSA_BITS_MAX;
}

static bool ec_fits(const EVP_PKEY *k, const char *group)
{
    char name[64];
    size_t n;

    return EVP_PKEY_is_a(k, "EC") && EVP_PKEY_get_group_name(k, name, sizeof name, &n) == 1 &&
           !strcmp(name, group);
}

static bool fits(const EVP_PKEY *k, const struct alg *alg)
{
    if (alg->kind == KIND_EC)
        return ec_fits(k, alg->group);
    return alg->kind == KIND_ED ? EVP_PKEY_is_a(k, "ED25519") : rsa_fits(k);
}

int jwt_pem_check(struct slice pem, struct err *e)
{
    cleanup_key EVP_PKEY *k = key_of_pem(pem);

    if (!k)
        return err_set(e, ERR_CONFIG, "expected a public key or a certificate in PEM");
    for (size_t i = 0; i < ARRAY_LEN(algs); i++)
        if (fits(k, &algs[i]))
            return 0;
    return err_set(e, ERR_CONFIG, "expected RSA of %d to %d bits, P-256, P-384, P-521 or Ed25519",
                   JWT_RSA_BITS_MIN, JWT_RSA_BITS_MAX);
}

/*
 * Signatures.
 */

/* r and s side by side, RFC 7518 section 3.4, as the DER OpenSSL wants: its length, or -1. */
static int ec_der(struct slice sig, size_t half, uint8_t **ret)
{
    cleanup_sig ECDSA_SIG *s = ECDSA_SIG_new();

    if (!s || sig.n != 2 * half)
        return -1;
    BIGNUM *r_part = BN_bin2bn(sig.p, (int)half, NULL);
    BIGNUM *s_part = BN_bin2bn(sig.p + half, (int)half, NULL);
    if (!r_part || !s_part || ECDSA_SIG_set0(s, r_part, s_part) != 1) {
        BN_free(r_part);
        BN_free(s_part);
        return -1;
    }
    return i2d_ECDSA_SIG(s, ret);
}

static bool check(EVP_PKEY *k, const struct alg *alg, struct slice text, struct slice sig)
{
    cleanup_ctx EVP_MD_CTX *c = EVP_MD_CTX_new();
    EVP_PKEY_CTX *pctx;

    if (!c || EVP_DigestVerifyInit_ex(c, &pctx, alg->digest, NULL, NULL, k, NULL) != 1)
        return false;
    if (alg->kind == KIND_PSS &&
        (EVP_PKEY_CTX_set_rsa_padding(pctx, RSA_PKCS1_PSS_PADDING) != 1 ||
         EVP_PKEY_CTX_set_rsa_pss_saltlen(pctx, RSA_PSS_SALTLEN_DIGEST) != 1))
        return false;
    return EVP_DigestVerify(c, sig.p, sig.n, text.p, text.n) == 1;
}

static int verify(const struct jwt *t, EVP_PKEY *k)
{
    const struct alg *alg = find_alg(t->alg);
    uint8_t *der = NULL;
    bool ok = alg && k && fits(k, alg);

    if (ok && alg->kind == KIND_EC) {
        int n = ec_der(t->signature, alg->half, &der);
        ok = n > 0 && check(k, alg, t->signed_part, slice_of(der, (size_t)n));
        OPENSSL_free(der);
    } else if (ok) {
        ok = check(k, alg, t->signed_part, t->signature);
    }
    ERR_clear_error();
    return ok ? 0 : -EBADMSG;
}

int jwt_verify_pem(const struct jwt *t, struct slice pem)
{
    cleanup_key EVP_PKEY *k = key_of_pem(pem);

    return verify(t, k);
}

/*
 * JWK, RFC 7517 and 7518 section 6.
 */

struct bytes {
    uint8_t p[KEY_BYTES_MAX];
    size_t n;
};

static bool member(const struct json *jwk, const char *name, struct bytes *ret)
{
    struct slice text = json_get_str(jwk, name);
    uint8_t room[KEY_BYTES_MAX + 3]; /* what base64 rounds up to */

    if (!text.n || text.n > base64_encoded_len(KEY_BYTES_MAX) || !url_alphabet(text) ||
        base64_decode_any(text, room, &ret->n) < 0 || ret->n > sizeof ret->p)
        return false;
    memcpy(ret->p, room, ret->n);
    return true;
}

static EVP_PKEY *from_params(const char *type, OSSL_PARAM_BLD *b)
{
    cleanup_params OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    cleanup_pctx EVP_PKEY_CTX *c = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *k = NULL;

    if (!params || !c || EVP_PKEY_fromdata_init(c) != 1 ||
        EVP_PKEY_fromdata(c, &k, EVP_PKEY_PUBLIC_KEY, params) != 1)
        return NULL;
    return k;
}

static EVP_PKEY *jwk_rsa(const struct json *jwk)
{
    cleanup_bld OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    struct bytes n, e;
    EVP_PKEY *k = NULL;

    if (!b || !member(jwk, "n", &n) || !member(jwk, "e", &e) || e.n > 8)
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
    static const struct {
        const char *crv, *group;
        size_t half;
    } curves[] = {{"P-256", SN_X9_62_prime256v1, 32},
                  {"P-384", SN_secp384r1, 48},
                  {"P-521", SN_secp521r1, 66}};
    cleanup_bld OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    struct bytes x, y;
    uint8_t point[1 + 2 * 66] = {POINT_CONVERSION_UNCOMPRESSED};

    if (!b || !member(jwk, "x", &x) || !member(jwk, "y", &y))
        return NULL;
    for (size_t i = 0; i < ARRAY_LEN(curves); i++) {
        size_t half = curves[i].half;
        if (!slice_eq_str(json_get_str(jwk, "crv"), curves[i].crv) || x.n != half || y.n != half)
            continue;
        memcpy(point + 1, x.p, half);
        memcpy(point + 1 + half, y.p, half);
        if (OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, curves[i].group, 0) &&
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
    cleanup_key EVP_PKEY *k = key_of_jwk(jwk);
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
