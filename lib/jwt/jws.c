#include "jwt/jws.h"

#include <openssl/err.h>
#include <openssl/rsa.h>

#include "crypto/digest.h"
#include "crypto/ecdsa.h"

static const struct jws_alg algs[] = {
    {"HS256", JWS_HMAC, 0, "SHA256"},    {"HS384", JWS_HMAC, 0, "SHA384"},
    {"HS512", JWS_HMAC, 0, "SHA512"},    {"RS256", JWS_RSA, 0, "SHA256"},
    {"RS384", JWS_RSA, 0, "SHA384"},     {"RS512", JWS_RSA, 0, "SHA512"},
    {"PS256", JWS_RSA_PSS, 0, "SHA256"}, {"PS384", JWS_RSA_PSS, 0, "SHA384"},
    {"PS512", JWS_RSA_PSS, 0, "SHA512"}, {"ES256", JWS_ECDSA, 256, "SHA256"},
    {"ES384", JWS_ECDSA, 384, "SHA384"}, {"ES512", JWS_ECDSA, 521, "SHA512"},
    {"EdDSA", JWS_EDDSA, 0, NULL},
};

const struct jws_alg *jws_alg_nth(size_t i)
{
    return i < ARRAY_LEN(algs) ? &algs[i] : NULL;
}

const struct jws_alg *jws_alg_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(algs); i++)
        if (slice_eq_str(name, algs[i].name))
            return &algs[i];
    return NULL;
}

const struct jws_alg *jws_alg_find_public(struct slice name)
{
    const struct jws_alg *alg = jws_alg_find(name);

    return alg && alg->family != JWS_HMAC ? alg : NULL;
}

static bool fits(const struct jws_alg *alg, const EVP_PKEY *pkey, enum jws_rules rules)
{
    static const char *const key_types[] = {[JWS_HMAC] = "HMAC",
                                            [JWS_RSA] = "RSA",
                                            [JWS_RSA_PSS] = "RSA",
                                            [JWS_ECDSA] = "EC",
                                            [JWS_EDDSA] = "ED25519"};

    if (!EVP_PKEY_is_a(pkey, key_types[alg->family]))
        return false;
    if (alg->family == JWS_HMAC || alg->family == JWS_EDDSA)
        return true;
    int bits = EVP_PKEY_get_bits(pkey);
    if (alg->family == JWS_ECDSA)
        return bits == alg->curve_bits && (rules == JWS_LENIENT || pkey_curve_of_key(pkey));
    return bits <= JWS_RSA_BITS_MAX && (rules == JWS_LENIENT || bits >= JWS_RSA_BITS_MIN);
}

int jws_key_init(struct jws_key *k, const struct jws_alg *alg, EVP_PKEY *pkey, enum jws_rules rules)
{
    bool ok = alg && pkey && fits(alg, pkey, rules);

    ERR_clear_error();
    *k = ok ? (struct jws_key){alg, pkey, rules} : (struct jws_key){0};
    return ok ? 0 : -EINVAL;
}

/* Returns a context that the caller frees, or NULL. */
static EVP_MD_CTX *begin(const struct jws_key *k, bool signing)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *ctx = NULL;
    int salt = signing || k->rules == JWS_STRICT ? RSA_PSS_SALTLEN_DIGEST : RSA_PSS_SALTLEN_AUTO;
    bool ok = md && (signing ? EVP_DigestSignInit_ex : EVP_DigestVerifyInit_ex)(
                        md, &ctx, k->alg->digest, NULL, NULL, k->pkey, NULL) > 0;

    if (ok && k->alg->family == JWS_RSA_PSS)
        ok = EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, salt) > 0;
    if (!ok)
        EVP_MD_CTX_free(take_ptr(&md));
    return md;
}

int jws_sign(const struct jws_key *k, struct slice text, uint8_t out[PKEY_SIGNATURE_MAX])
{
    assert(k->alg);
    EVP_MD_CTX *md = begin(k, true);
    size_t n = PKEY_SIGNATURE_MAX;
    bool ok = md && EVP_DigestSign(md, out, &n, text.p, text.n) > 0;

    EVP_MD_CTX_free(md);
    ERR_clear_error();
    if (ok && k->alg->family == JWS_ECDSA) {
        ok = ecdsa_der_to_raw(slice_of(out, n), k->alg->curve_bits, out) == 0;
        n = ecdsa_raw_bytes(k->alg->curve_bits);
    }
    return ok ? (int)n : -EIO;
}

bool jws_verify(const struct jws_key *k, struct slice text, struct slice signature)
{
    uint8_t scratch[PKEY_SIGNATURE_MAX];

    assert(k->alg);
    if (k->alg->family == JWS_HMAC) {
        int n = jws_sign(k, text, scratch);
        return n > 0 && crypto_equal(slice_of(scratch, (size_t)n), signature);
    }
    if (k->alg->family == JWS_ECDSA) {
        if (signature.n != ecdsa_raw_bytes(k->alg->curve_bits))
            return false;
        signature = ecdsa_raw_to_der(signature, scratch, sizeof scratch);
    }
    EVP_MD_CTX *md = signature.n ? begin(k, false) : NULL;
    bool ok = md && EVP_DigestVerify(md, signature.p, signature.n, text.p, text.n) == 1;
    EVP_MD_CTX_free(md);
    ERR_clear_error();
    return ok;
}
