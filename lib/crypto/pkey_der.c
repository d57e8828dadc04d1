/* Keys as DER: SubjectPublicKeyInfo, private keys, signatures. */
#include <openssl/core_names.h>
#include <openssl/rsa.h>
#include <openssl/sha.h>
#include <openssl/x509.h>

#include "base/util.h"
#include "vault/engine/pki/pki_key_internal.h"

#define OID_EC      "1.2.840.10045.2.1"
#define OID_RSA     "1.2.840.113549.1.1.1"
#define OID_PSS     "1.2.840.113549.1.1.10"
#define OID_MGF1    "1.2.840.113549.1.1.8"
#define OID_ED25519 "1.3.101.112"

#define POINT_MAX  133 /* of P-521: 1 + 2 * 66 */
#define SCALAR_MAX 66

static int kind_of(const EVP_PKEY *key, enum pki_kind *ret)
{
    switch (EVP_PKEY_get_base_id(key)) {
    case EVP_PKEY_RSA:
        *ret = PKI_RSA;
        return 0;
    case EVP_PKEY_EC:
        *ret = PKI_EC;
        return 0;
    case EVP_PKEY_ED25519:
        *ret = PKI_ED25519;
        return 0;
    }
    return -EINVAL;
}

static void oid(struct der *d, const char *dotted)
{
    assert(der_oid(d, slice_str(dotted)) == 0);
}

static void null(struct der *d)
{
    der_raw(d, slice_of("\x05\x00", 2));
}

/* The AlgorithmIdentifier of a key. */
static void key_algorithm(struct der *d, enum pki_kind k, const struct pki_curve *c)
{
    size_t mark = der_mark(d);

    if (k == PKI_RSA)
        null(d);
    if (k == PKI_EC)
        oid(d, c->oid);
    oid(d, k == PKI_RSA ? OID_RSA : k == PKI_EC ? OID_EC : OID_ED25519);
    der_wrap(d, DER_SEQ, mark);
}

struct key_parts {
    enum pki_kind kind;
    const struct pki_curve *curve;
    struct slice bits;   /* the public key as its bit string has it */
    struct slice secret; /* EC: the scalar; Ed25519: the seed; RSA: PKCS#1 */
    bool pkcs8;
};

static int write_spki(struct der *d, void *ctx)
{
    const struct key_parts *k = ctx;

    der_bits(d, k->bits);
    key_algorithm(d, k->kind, k->curve);
    der_wrap(d, DER_SEQ, 0);
    return 0;
}

/* RSAPublicKey { modulus, publicExponent } as the content of the bit string. */
static int rsa_bits(struct arena *a, const EVP_PKEY *key, struct slice *ret)
{
    unsigned char *p = NULL;
    int n = i2d_PublicKey(key, &p);

    if (n <= 0)
        return -EINVAL;
    *ret = slice_of(arena_dup(a, p, (size_t)n), (size_t)n);
    OPENSSL_free(p);
    return ret->p ? 0 : -ENOMEM;
}

static int public_parts(struct arena *a, const EVP_PKEY *key, uint8_t room[POINT_MAX],
                        struct key_parts *ret)
{
    size_t n = POINT_MAX;

    if (kind_of(key, &ret->kind) < 0)
        return -EINVAL;
    if (ret->kind == PKI_RSA)
        return rsa_bits(a, key, &ret->bits);
    if (ret->kind == PKI_ED25519) {
        if (EVP_PKEY_get_raw_public_key(key, room, &n) != 1)
            return -EINVAL;
    } else {
        ret->curve = pki_curve_of_key(key);
        if (!ret->curve || EVP_PKEY_get_octet_string_param(key, OSSL_PKEY_PARAM_ENCODED_PUBLIC_KEY,
                                                           room, POINT_MAX, &n) != 1)
            return -EINVAL;
    }
    ret->bits = slice_of(room, n);
    return 0;
}

int pki_public(struct arena *a, const EVP_PKEY *key, struct pki_public *ret)
{
    uint8_t room[POINT_MAX];
    struct key_parts k = {0};
    int r = public_parts(a, key, room, &k);

    if (r < 0)
        return r;
    ret->kind = k.kind;
    ret->bits = EVP_PKEY_get_bits(key);
    SHA1(k.bits.p, k.bits.n, ret->ski);
    return der_build(a, write_spki, &k, &ret->spki);
}

/* SEC 1 C.4; inside PKCS#8 the curve is told outside, RFC 5915 3. */
static void ec_private(struct der *d, const struct key_parts *k)
{
    size_t all = der_mark(d), mark = all;

    der_bits(d, k->bits);
    der_wrap(d, DER_CTX_MADE(1), mark);
    if (!k->pkcs8) {
        mark = der_mark(d);
        oid(d, k->curve->oid);
        der_wrap(d, DER_CTX_MADE(0), mark);
    }
    der_tlv(d, DER_OCTETS, k->secret);
    der_i64(d, 1);
    der_wrap(d, DER_SEQ, all);
}

static int write_private(struct der *d, void *ctx)
{
    const struct key_parts *k = ctx;

    if (k->kind == PKI_EC)
        ec_private(d, k);
    else if (k->kind == PKI_RSA)
        der_raw(d, k->secret);
    else
        der_tlv(d, DER_OCTETS, k->secret);
    if (!k->pkcs8)
        return 0;
    der_wrap(d, DER_OCTETS, 0);
    key_algorithm(d, k->kind, k->curve);
    der_i64(d, 0);
    der_wrap(d, DER_SEQ, 0);
    return 0;
}

static int ec_secret(const EVP_PKEY *key, const struct pki_curve *c, uint8_t room[SCALAR_MAX],
                     struct slice *ret)
{
    BIGNUM *bn = NULL;
    int n = (c->bits + 7) / 8, ok;

    if (EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_PRIV_KEY, &bn) != 1)
        return -EINVAL;
    ok = BN_bn2binpad(bn, room, n);
    BN_clear_free(bn);
    *ret = slice_of(room, (size_t)n);
    return ok == n ? 0 : -EINVAL;
}

static int rsa_private(struct arena *a, const EVP_PKEY *key, struct key_parts *k, struct slice *ret)
{
    unsigned char *p = NULL;
    int n = i2d_PrivateKey(key, &p), r;

    if (n <= 0)
        return -EINVAL;
    k->secret = slice_of(p, (size_t)n);
    r = der_build(a, write_private, k, ret);
    OPENSSL_clear_free(p, (size_t)n);
    return r;
}

int pki_private_der(struct arena *a, const EVP_PKEY *key, bool pkcs8, struct slice *ret)
{
    uint8_t point[POINT_MAX], secret[SCALAR_MAX];
    size_t n = sizeof(secret);
    struct key_parts k = {0};
    int r = public_parts(a, key, point, &k);

    if (r < 0)
        return r;
    k.pkcs8 = pkcs8 || k.kind == PKI_ED25519;
    if (k.kind == PKI_RSA)
        return rsa_private(a, key, &k, ret);
    if (k.kind == PKI_EC)
        r = ec_secret(key, k.curve, secret, &k.secret);
    else if (EVP_PKEY_get_raw_private_key(key, secret, &n) == 1)
        k.secret = slice_of(secret, n);
    else
        r = -EINVAL;
    if (r == 0)
        r = der_build(a, write_private, &k, ret);
    OPENSSL_cleanse(secret, sizeof(secret));
    return r;
}

const char *pki_private_label(const EVP_PKEY *key, bool pkcs8)
{
    int id = EVP_PKEY_get_base_id(key);

    if (pkcs8 || id == EVP_PKEY_ED25519)
        return "PRIVATE KEY";
    return id == EVP_PKEY_EC ? "EC PRIVATE KEY" : "RSA PRIVATE KEY";
}

struct pki_signer pki_signer(EVP_PKEY *key, enum pki_kind kind, int key_bits,
                             int64_t signature_bits, bool pss)
{
    struct pki_signer s = {.key = key, .kind = kind, .hash_bits = 256};
    const struct pki_curve *c = pki_curve_of_bits(key_bits);

    if (kind == PKI_EC && c)
        s.hash_bits = c->hash_bits;
    if (kind == PKI_RSA) {
        s.hash_bits = signature_bits ? (int)signature_bits : 256;
        s.pss = pss;
    }
    return s;
}

struct hash {
    int bits;
    const char *name, *oid, *rsa_oid, *ec_oid;
};
static const struct hash *hash_of(int bits)
{
    static const struct hash hashes[] = {
        {256, "SHA256", "2.16.840.1.101.3.4.2.1", "1.2.840.113549.1.1.11", "1.2.840.10045.4.3.2"},
        {384, "SHA384", "2.16.840.1.101.3.4.2.2", "1.2.840.113549.1.1.12", "1.2.840.10045.4.3.3"},
        {512, "SHA512", "2.16.840.1.101.3.4.2.3", "1.2.840.113549.1.1.13", "1.2.840.10045.4.3.4"},
    };

    for (size_t i = 0; i < ARRAY_LEN(hashes); i++)
        if (hashes[i].bits == bits)
            return &hashes[i];
    return &hashes[0];
}

static void hash_algorithm(struct der *d, const struct hash *h)
{
    size_t mark = der_mark(d);

    null(d);
    oid(d, h->oid);
    der_wrap(d, DER_SEQ, mark);
}

/* RSASSA-PSS-params, RFC 4055 3.1: hash, MGF1 with it, a salt as long as it. */
static void pss_params(struct der *d, const struct hash *h)
{
    size_t all = der_mark(d), mark = all;

    der_i64(d, h->bits / 8);
    der_wrap(d, DER_CTX_MADE(2), mark);
    mark = der_mark(d);
    hash_algorithm(d, h);
    oid(d, OID_MGF1);
    der_wrap(d, DER_SEQ, mark);
    der_wrap(d, DER_CTX_MADE(1), mark);
    mark = der_mark(d);
    hash_algorithm(d, h);
    der_wrap(d, DER_CTX_MADE(0), mark);
    der_wrap(d, DER_SEQ, all);
}

void pki_signer_algorithm(struct der *d, const struct pki_signer *s)
{
    const struct hash *h = hash_of(s->hash_bits);
    size_t mark = der_mark(d);

    if (s->kind == PKI_ED25519) {
        oid(d, OID_ED25519);
    } else if (s->kind == PKI_EC) {
        oid(d, h->ec_oid);
    } else if (s->pss) {
        pss_params(d, h);
        oid(d, OID_PSS);
    } else {
        null(d);
        oid(d, h->rsa_oid);
    }
    der_wrap(d, DER_SEQ, mark);
}

static int use_pss(EVP_PKEY_CTX *c)
{
    return EVP_PKEY_CTX_set_rsa_padding(c, RSA_PKCS1_PSS_PADDING) == 1 &&
           EVP_PKEY_CTX_set_rsa_pss_saltlen(c, RSA_PSS_SALTLEN_DIGEST) == 1;
}

static int sign(const struct pki_signer *s, struct slice tbs, uint8_t *out, size_t *n)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *c = NULL;
    const char *hash = s->kind == PKI_ED25519 ? NULL : hash_of(s->hash_bits)->name;
    int ok = md && EVP_DigestSignInit_ex(md, &c, hash, NULL, NULL, s->key, NULL) == 1 &&
             (!s->pss || use_pss(c)) && EVP_DigestSign(md, out, n, tbs.p, tbs.n) == 1;

    EVP_MD_CTX_free(md);
    return ok ? 0 : -EIO;
}

struct signed_parts {
    const struct pki_signer *signer;
    struct slice tbs, signature;
};

static int write_signed(struct der *d, void *ctx)
{
    const struct signed_parts *p = ctx;

    der_bits(d, p->signature);
    pki_signer_algorithm(d, p->signer);
    der_raw(d, p->tbs);
    der_wrap(d, DER_SEQ, 0);
    return 0;
}

int pki_signed(struct arena *a, const struct pki_signer *s, struct slice tbs, struct slice *ret)
{
    uint8_t signature[PKI_SIGNATURE_MAX];
    size_t n = sizeof(signature);
    struct signed_parts p = {.signer = s, .tbs = tbs};

    if (sign(s, tbs, signature, &n) < 0)
        return -EIO;
    p.signature = slice_of(signature, n);
    return der_build(a, write_signed, &p, ret);
}
