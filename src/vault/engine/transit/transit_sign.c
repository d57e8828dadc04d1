#include "vault/engine/transit/transit_sign.h"

#include <openssl/crypto.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

#include "crypto/ecdsa.h"
#include "crypto/signature.h"
#include "vault/engine/transit/transit_crypto.h"

#define SIGNATURE_MAX 512 /* RSA of 4096 bits; ECDSA of 521 takes 139 */

static const EVP_MD *evp_of(enum digest d)
{
    static const EVP_MD *(*const of[])(void) = {
        [DIGEST_SHA1] = EVP_sha1,         [DIGEST_SHA2_224] = EVP_sha224,
        [DIGEST_SHA2_256] = EVP_sha256,   [DIGEST_SHA2_384] = EVP_sha384,
        [DIGEST_SHA2_512] = EVP_sha512,   [DIGEST_SHA3_224] = EVP_sha3_224,
        [DIGEST_SHA3_256] = EVP_sha3_256, [DIGEST_SHA3_384] = EVP_sha3_384,
        [DIGEST_SHA3_512] = EVP_sha3_512,
    };

    return of[d]();
}

/* What is signed: a hash of the input, or the input. */
static struct slice message(const struct transit_key *k, const struct transit_sign_opts *o,
                            struct slice input, uint8_t sum[DIGEST_MAX])
{
    if (!k->type->hashes_input || o->prehashed || o->no_hash)
        return input;
    digest_sum(o->digest, input, sum);
    return slice_of(sum, digest_bytes(o->digest));
}

/* The salt as OpenSSL wants it, within what Go allows for the key and hash. */
static int pss_salt(const struct transit_key *k, const struct transit_sign_opts *o, bool signing,
                    int *ret, struct err *e)
{
    int max = (int)((k->type->bits - 1 + 7) / 8) - 2 - (int)digest_bytes(o->digest);

    if (o->salt < TRANSIT_SALT_HASH || o->salt > max)
        return err_set(e, ERR_USAGE, "requested salt length %d is invalid", o->salt);
    *ret = o->salt;
    if (o->salt == TRANSIT_SALT_AUTO)
        *ret = signing ? RSA_PSS_SALTLEN_MAX : RSA_PSS_SALTLEN_AUTO;
    else if (o->salt == TRANSIT_SALT_HASH)
        *ret = RSA_PSS_SALTLEN_DIGEST;
    return 0;
}

static int rsa_setup(EVP_PKEY_CTX *ctx, const struct transit_key *k,
                     const struct transit_sign_opts *o, bool signing, struct err *e)
{
    int salt = 0, r;

    if (o->pkcs1v15) {
        if (EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PADDING) != 1)
            return err_set(e, ERR_INTERNAL, "signature setup failed");
        if (!o->no_hash && EVP_PKEY_CTX_set_signature_md(ctx, evp_of(o->digest)) != 1)
            return err_set(e, ERR_INTERNAL, "signature setup failed");
        return 0;
    }
    if (o->no_hash)
        return err_set(e, ERR_USAGE, "unsupported hash algorithm");
    r = pss_salt(k, o, signing, &salt, e);
    if (r < 0)
        return r;
    if (EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) != 1 ||
        EVP_PKEY_CTX_set_signature_md(ctx, evp_of(o->digest)) != 1 ||
        EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, salt) != 1)
        return err_set(e, ERR_INTERNAL, "signature setup failed");
    return 0;
}

/* A hashed input of another length than the hash has would be refused by OpenSSL in its own words.
 */
static int check_hashed(const struct transit_key *k, const struct transit_sign_opts *o,
                        struct slice msg, struct err *e)
{
    if (k->type->family == FAMILY_RSA && !o->no_hash && msg.n != digest_bytes(o->digest))
        return err_set(e, ERR_USAGE, "crypto/rsa: input must be hashed message");
    return 0;
}

static int sign_hash(const struct transit_key *k, EVP_PKEY *pkey, const struct transit_sign_opts *o,
                     struct slice msg, uint8_t *out, size_t *n, struct err *e)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(pkey, NULL);
    int r = check_hashed(k, o, msg, e);

    if (r == 0 && (!ctx || EVP_PKEY_sign_init(ctx) != 1))
        r = err_set(e, ERR_INTERNAL, "signature setup failed");
    if (r == 0 && k->type->family == FAMILY_RSA)
        r = rsa_setup(ctx, k, o, true, e);
    if (r == 0 && EVP_PKEY_sign(ctx, out, n, msg.p, msg.n) != 1)
        r = err_set(e, ERR_USAGE, "signature could not be computed");
    EVP_PKEY_CTX_free(ctx);
    return r;
}

static int sign_ed25519(EVP_PKEY *pkey, struct slice msg, uint8_t *out, size_t *n, struct err *e)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool good = ctx && EVP_DigestSignInit(ctx, NULL, NULL, NULL, pkey) == 1 &&
                EVP_DigestSign(ctx, out, n, msg.p, msg.n) == 1;

    EVP_MD_CTX_free(ctx);
    return good ? 0 : err_set(e, ERR_INTERNAL, "signature could not be computed");
}

/* ECDSA's two numbers, each as long as the field, instead of DER. */
static int ecdsa_to_jws(const struct transit_type *t, uint8_t *sig, size_t *n)
{
    int r = ecdsa_der_to_raw(slice_of(sig, *n), (int)t->bits, sig);

    *n = ecdsa_raw_bytes((int)t->bits);
    return r;
}

/* The pair a version signs with: its own, or the one derived for the context (to be freed). */
static int signer(const struct transit_key *k, const struct transit_version *v,
                  struct slice context, EVP_PKEY **ret, struct err *e)
{
    uint8_t seed[ED25519_BYTES];
    int r;

    if (!k->derived) {
        *ret = v->pkey;
        return EVP_PKEY_up_ref(v->pkey) == 1 ? 0 : -ENOMEM;
    }
    r = transit_derive(v, context, seed, sizeof(seed), e);
    if (r == 0 && transit_pkey_from_seed(seed, ret) < 0)
        r = err_set(e, ERR_INTERNAL, "error deriving key");
    OPENSSL_cleanse(seed, sizeof(seed));
    return r;
}

int transit_derived_public(const struct transit_version *v, struct slice context,
                           uint8_t ret[ED25519_BYTES], struct err *e)
{
    static const struct transit_key derived = {.derived = true};
    cleanup_pkey EVP_PKEY *pkey = NULL;
    int r = signer(&derived, v, context, &pkey, e);

    if (r < 0)
        return r;
    return transit_pkey_ed25519_public(pkey, ret) < 0
               ? err_set(e, ERR_INTERNAL, "error deriving key")
               : 0;
}

static int sign_with(const struct transit_key *k, EVP_PKEY *pkey, const struct transit_sign_opts *o,
                     struct slice input, uint8_t *sig, size_t *n, struct err *e)
{
    uint8_t sum[DIGEST_MAX];
    struct slice msg = message(k, o, input, sum);
    int r;

    if (k->type->family == FAMILY_ED25519)
        r = sign_ed25519(pkey, msg, sig, n, e);
    else
        r = sign_hash(k, pkey, o, msg, sig, n, e);
    if (r == 0 && k->type->family == FAMILY_EC && o->jws && ecdsa_to_jws(k->type, sig, n) < 0)
        r = err_set(e, ERR_INTERNAL, "signature could not be computed");
    ERR_clear_error();
    return r;
}

/* Of a derived key the caller needs the public part, which nothing else tells. */
static int give_public(struct arena *a, EVP_PKEY *pkey, struct slice *ret)
{
    uint8_t *p = arena_alloc(a, ED25519_BYTES);

    if (!p || transit_pkey_ed25519_public(pkey, p) < 0)
        return -ENOMEM;
    *ret = slice_of(p, ED25519_BYTES);
    return 0;
}

int transit_sign(const struct transit_key *k, struct arena *a, const struct transit_sign_opts *o,
                 int64_t version, struct slice context, struct slice input,
                 struct transit_signature *ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;
    const struct transit_version *v;
    uint8_t sig[SIGNATURE_MAX];
    size_t n = sizeof(sig);
    int r;

    *ret = (struct transit_signature){0};
    if (!k->type->signs)
        return err_set(e, ERR_USAGE, "message signing not supported for key type %s",
                       k->type->name);
    r = transit_key_choose(k, version, "signing", &v, e);
    if (r < 0)
        return r;
    if (v->public_only)
        return err_set(e, ERR_USAGE,
                       "requested version for signing does not contain a private part");
    r = signer(k, v, context, &pkey, e);
    if (r == 0)
        r = sign_with(k, pkey, o, input, sig, &n, e);
    if (r == 0 && k->derived)
        r = give_public(a, pkey, &ret->public_key);
    if (r < 0)
        return r;
    ret->version = v->number;
    ret->text = transit_text(a, v->number, slice_of(sig, n), o->jws ? TEXT_RAW_URL : TEXT_STD);
    return ret->text.p ? 0 : -ENOMEM;
}

/* Bad DER is the caller's mistake and said so, where a wrong signature is only not valid. */
static int check_ecdsa_der(struct slice sig, struct err *e)
{
    const uint8_t *p = sig.p;
    ECDSA_SIG *s = sig.n ? d2i_ECDSA_SIG(NULL, &p, (long)sig.n) : NULL;

    ECDSA_SIG_free(s);
    if (!s)
        return err_set(e, ERR_USAGE, "supplied signature is invalid");
    if (p != sig.p + sig.n)
        return err_set(e, ERR_USAGE, "supplied signature contains extra data");
    return 0;
}

static int verify_hash(const struct transit_key *k, EVP_PKEY *pkey,
                       const struct transit_sign_opts *o, struct slice msg, struct slice sig,
                       bool *ret, struct err *e)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(pkey, NULL);
    int r = 0;

    if (!ctx || EVP_PKEY_verify_init(ctx) != 1)
        r = err_set(e, ERR_INTERNAL, "signature setup failed");
    if (r == 0 && k->type->family == FAMILY_RSA)
        r = rsa_setup(ctx, k, o, false, e);
    if (r == 0)
        *ret = check_hashed(k, o, msg, NULL) == 0 &&
               EVP_PKEY_verify(ctx, sig.p, sig.n, msg.p, msg.n) == 1;
    EVP_PKEY_CTX_free(ctx);
    return r;
}

static int verify_ed25519(EVP_PKEY *pkey, struct slice msg, struct slice sig, bool *ret)
{
    *ret = signature_verifies(pkey, NULL, msg, sig);
    return 0;
}

static int verify_with(const struct transit_key *k, EVP_PKEY *pkey,
                       const struct transit_sign_opts *o, struct slice input, struct slice sig,
                       bool *ret, struct err *e)
{
    uint8_t sum[DIGEST_MAX], der[SIGNATURE_MAX + ECDSA_DER_OVERHEAD];
    struct slice msg = message(k, o, input, sum);
    int r = 0;

    *ret = false;
    if (k->type->family == FAMILY_ED25519)
        return verify_ed25519(pkey, msg, sig, ret);
    if (k->type->family == FAMILY_EC && o->jws) {
        if (sig.n > SIGNATURE_MAX)
            return 0;
        sig = ecdsa_raw_to_der(sig, der, sizeof der);
    } else if (k->type->family == FAMILY_EC) {
        r = check_ecdsa_der(sig, e);
    }
    return r < 0 ? r : verify_hash(k, pkey, o, msg, sig, ret, e);
}

static int decode_signature(struct arena *a, struct slice body, bool jws, struct slice *ret,
                            struct err *e)
{
    int r = jws ? text_base64_url(a, body, ret) : text_base64(a, body, ret);

    return r == -EINVAL ? err_set(e, ERR_USAGE, "invalid base64 signature value") : r;
}

int transit_verify(const struct transit_key *k, struct arena *a, const struct transit_sign_opts *o,
                   struct slice context, struct slice input, struct slice signature,
                   bool *ret_valid, struct err *e)
{
    cleanup_pkey EVP_PKEY *pkey = NULL;
    const struct transit_version *v;
    struct slice body, sig;
    int r;

    if (!k->type->signs)
        return err_set(e, ERR_USAGE, "message verification not supported for key type %s",
                       k->type->name);
    r = transit_text_version(k, signature, "signature", &v, &body, e);
    if (r == 0)
        r = decode_signature(a, body, o->jws, &sig, e);
    if (r == 0)
        r = signer(k, v, context, &pkey, e);
    if (r == 0)
        r = verify_with(k, pkey, o, input, sig, ret_valid, e);
    ERR_clear_error();
    return r;
}

int transit_hmac(const struct transit_key *k, struct arena *a, enum digest d, int64_t version,
                 struct slice input, struct slice *ret, struct err *e)
{
    const struct transit_version *v;
    uint8_t sum[DIGEST_MAX];

    if (version < 0)
        return err_set(e, ERR_USAGE, "key version does not exist (cannot be negative)");
    if (version > k->latest)
        return err_set(e, ERR_USAGE, "key version does not exist; latest key version is %" PRId64,
                       k->latest);
    if (version > 0 && version < k->min_encryption)
        return err_set(e, ERR_USAGE,
                       "cannot generate HMAC: version is too old (disallowed by policy)");
    v = transit_key_version(k, version ? version : k->latest);
    if (!v)
        return err_set(e, ERR_USAGE, "no such key version");
    if (!v->hmac.n)
        return err_set(e, ERR_USAGE, "no HMAC key exists for that key version");
    hmac_sum(d, secret_slice(&v->hmac), input, sum);
    *ret = transit_text(a, v->number, slice_of(sum, digest_bytes(d)), TEXT_STD);
    return ret->p ? 0 : -ENOMEM;
}

/* HMACs come with texts of their own. */
static int hmac_version(const struct transit_key *k, struct slice text,
                        const struct transit_version **ret, struct slice *ret_body, struct err *e)
{
    int64_t number;

    if (!slice_starts(text, SLICE_LIT("vault:v")))
        return err_set(e, ERR_USAGE, "invalid HMAC to verify: no prefix");
    if (transit_text_split(text, "HMAC", &number, ret_body, e) < 0)
        return ERR_USAGE;
    if (number > k->latest)
        return err_set(e, ERR_USAGE, "invalid HMAC: version is too new");
    if (number < k->min_decryption)
        return err_set(e, ERR_USAGE,
                       "cannot verify HMAC: version is too old (disallowed by policy)");
    *ret = transit_key_version(k, number);
    return *ret ? 0 : err_set(e, ERR_INTERNAL, "the key version cannot be read");
}

int transit_hmac_verify(const struct transit_key *k, struct arena *a, enum digest d,
                        struct slice input, struct slice hmac, bool *ret_valid, struct err *e)
{
    const struct transit_version *v = NULL;
    struct slice body, given;
    uint8_t sum[DIGEST_MAX];
    int r = hmac_version(k, hmac, &v, &body, e);

    if (r < 0)
        return r;
    r = text_base64(a, body, &given);
    if (r == -EINVAL)
        return err_set(e, ERR_USAGE,
                       "unable to decode verification HMAC as base64: illegal base64 data at input "
                       "byte %zu",
                       text_base64_bad_at(body));
    if (r < 0)
        return r;
    if (!v->hmac.n)
        return err_set(e, ERR_USAGE, "no HMAC key exists for that key version");
    hmac_sum(d, secret_slice(&v->hmac), input, sum);
    *ret_valid = crypto_equal(slice_of(sum, digest_bytes(d)), given);
    return 0;
}
