#include "etcd/auth/jwt_internal.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include "base/clock.h"
#include "base/duration.h"
#include "crypto/digest.h"
#include "crypto/pkey.h"

#define TTL_DEFAULT_NS (300 * NS_PER_S) /* upstream's */

struct jwt_method {
    const char *name;
    const char *key_type; /* OpenSSL's name; NULL: a shared secret */
    const char *digest;
    int curve_bits; /* 0: no ECDSA */
    bool pss;
};
static const struct jwt_method methods[] = {
    {"HS256", NULL, "SHA256"},
    {"HS384", NULL, "SHA384"},
    {"HS512", NULL, "SHA512"},
    {"RS256", "RSA", "SHA256"},
    {"RS384", "RSA", "SHA384"},
    {"RS512", "RSA", "SHA512"},
    {"PS256", "RSA", "SHA256", .pss = true},
    {"PS384", "RSA", "SHA384", .pss = true},
    {"PS512", "RSA", "SHA512", .pss = true},
    {"ES256", "EC", "SHA256", 256},
    {"ES384", "EC", "SHA384", 384},
    {"ES512", "EC", "SHA512", 521},
    {"EdDSA", "ED25519", NULL},
};

struct jwt_keys {
    const struct jwt_method *method;
    EVP_PKEY *key;
    bool signs;
};

/* --- the setting --- */

static int take_option(struct jwt_conf *c, const char *name, const char *value, struct err *e)
{
    char **file = strcmp(name, "pub-key") == 0    ? &c->public_file
                  : strcmp(name, "priv-key") == 0 ? &c->private_file
                                                  : NULL;

    if (file) {
        free(*file);
        *file = *value ? xstrdup(value) : NULL;
    } else if (strcmp(name, "ttl") == 0) {
        if (*value && duration_parse(value, &c->ttl_ns) < 0)
            return err_set(e, ERR_CONFIG, "ttl '%s' is no duration, such as 10m", value);
    } else if (strcmp(name, "sign-method") == 0) {
        for (size_t i = 0; i < ARRAY_LEN(methods); i++)
            if (strcmp(methods[i].name, value) == 0)
                c->method = &methods[i];
    } else {
        return err_set(e, ERR_CONFIG, "'%s' is none of sign-method, pub-key, priv-key, ttl", name);
    }
    return 0;
}

int jwt_conf_parse(const char *text, struct jwt_conf *ret, struct err *e)
{
    cleanup_free char *copy = xstrdup(text);
    char *rest = copy, *type = strsep(&rest, ",");
    int r = 0;

    *ret = (struct jwt_conf){.ttl_ns = TTL_DEFAULT_NS};
    if (!*type || strcmp(type, "simple") == 0)
        return 0;
    if (strcmp(type, "jwt") != 0)
        return err_set(e, ERR_CONFIG, "tokens are 'simple' or 'jwt', not '%s'", type);
    while (rest && r == 0) {
        char *value = strsep(&rest, ","), *name = strsep(&value, "=");
        r = value ? take_option(ret, name, value, e)
                  : err_set(e, ERR_CONFIG, "'%s' is not NAME=VALUE", name);
    }
    if (r == 0 && !ret->method)
        r = err_set(e, ERR_CONFIG,
                    "sign-method must be EdDSA, or HS, RS, PS or ES with 256, 384 or 512");
    return r;
}

void jwt_conf_deinit(struct jwt_conf *c)
{
    free(take_ptr(&c->public_file));
    free(take_ptr(&c->private_file));
}

/* --- keys --- */

/* Else OpenSSL would ask at the terminal. */
static int no_passphrase(char *out, int size, int writing, void *ctx)
{
    return -1;
}

/* A public key may stand in a certificate. */
static EVP_PKEY *read_pem(struct slice text, bool is_private)
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.n);
    EVP_PKEY *key = is_private ? PEM_read_bio_PrivateKey(in, NULL, no_passphrase, NULL)
                               : PEM_read_bio_PUBKEY(in, NULL, no_passphrase, NULL);

    if (!key && !is_private && BIO_reset(in) > 0) {
        X509 *cert = PEM_read_bio_X509(in, NULL, no_passphrase, NULL);
        key = cert ? X509_get_pubkey(cert) : NULL;
        X509_free(cert);
    }
    BIO_free(in);
    ERR_clear_error();
    return key;
}

static int read_key(const struct jwt_method *m, struct slice text, bool is_private, EVP_PKEY **ret,
                    struct err *e)
{
    if (text.n == 0)
        return 0;
    *ret = read_pem(text, is_private);
    if (!*ret || !EVP_PKEY_is_a(*ret, m->key_type) || EVP_PKEY_get_size(*ret) > JWT_SIGNATURE_MAX ||
        (m->curve_bits && EVP_PKEY_get_bits(*ret) != m->curve_bits))
        return err_set(e, ERR_CONFIG, "%s is no key for %s in PEM",
                       is_private ? "priv-key" : "pub-key", m->name);
    return 0;
}

int jwt_keys_new(const struct jwt_method *m, struct slice public_text, struct slice private_text,
                 struct jwt_keys **ret, struct err *e)
{
    cleanup_pkey EVP_PKEY *public = NULL, *private = NULL;

    if (!m->key_type && private_text.n)
    private = EVP_PKEY_new_raw_private_key(EVP_PKEY_HMAC, NULL, private_text.p, private_text.n);
    if (m->key_type && (read_key(m, public_text, false, &public, e) < 0 ||
                        read_key(m, private_text, true, &private, e) < 0))
        return ERR_CONFIG;
    if (!public && !private)
        return err_set(e, ERR_CONFIG, "%s needs priv-key%s", m->name,
                       m->key_type ? " or pub-key" : ", the file with the secret");
    if (public && private && EVP_PKEY_eq(public, private) != 1)
        return err_set(e, ERR_CONFIG, "pub-key and priv-key do not belong together");
    *ret = xmalloc(sizeof **ret);
    **ret = (struct jwt_keys){m, .signs = private != NULL};
    (*ret)->key = private ? take_ptr(&private) : take_ptr(&public);
    return 0;
}

void jwt_keys_free(struct jwt_keys *k)
{
    if (k)
        EVP_PKEY_free(k->key);
    free(k);
}

const char *jwt_keys_alg(const struct jwt_keys *k)
{
    return k->method->name;
}

/* --- signatures --- */

/* NULL on failure. */
static EVP_MD_CTX *begin(const struct jwt_keys *k, bool signing)
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    EVP_PKEY_CTX *ctx;
    bool ok = md && (signing ? EVP_DigestSignInit_ex : EVP_DigestVerifyInit_ex)(
                        md, &ctx, k->method->digest, NULL, NULL, k->key, NULL) > 0;

    if (ok && k->method->pss)
        ok = EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PSS_PADDING) > 0 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(ctx, signing ? RSA_PSS_SALTLEN_DIGEST
                                                           : RSA_PSS_SALTLEN_AUTO) > 0;
    if (!ok)
        EVP_MD_CTX_free(take_ptr(&md));
    return md;
}

/* ECDSA: OpenSSL has DER, a token the two numbers side by side, each of half bytes. */
static size_t der_to_pair(uint8_t *io, size_t n, int half)
{
    const uint8_t *p = io;
    ECDSA_SIG *sig = d2i_ECDSA_SIG(NULL, &p, (long)n);
    bool ok = sig && BN_bn2binpad(ECDSA_SIG_get0_r(sig), io, half) == half &&
              BN_bn2binpad(ECDSA_SIG_get0_s(sig), io + half, half) == half;

    ECDSA_SIG_free(sig);
    return ok ? 2 * (size_t)half : 0;
}

static size_t pair_to_der(struct slice pair, int half, uint8_t *out)
{
    ECDSA_SIG *sig = pair.n == 2 * (size_t)half ? ECDSA_SIG_new() : NULL;
    int n = 0;

    if (sig &&
        ECDSA_SIG_set0(sig, BN_bin2bn(pair.p, half, NULL), BN_bin2bn(pair.p + half, half, NULL)))
        n = i2d_ECDSA_SIG(sig, &out);
    ECDSA_SIG_free(sig);
    return (size_t)MAX(n, 0);
}

int jwt_keys_sign(const struct jwt_keys *k, struct slice text, uint8_t out[JWT_SIGNATURE_MAX])
{
    size_t n = JWT_SIGNATURE_MAX;

    if (!k->signs)
        return ERR_VERIFY_ONLY;
    EVP_MD_CTX *md = begin(k, true);
    if (!md || EVP_DigestSign(md, out, &n, text.p, text.n) <= 0)
        n = 0;
    else if (k->method->curve_bits)
        n = der_to_pair(out, n, (k->method->curve_bits + 7) / 8);
    EVP_MD_CTX_free(md);
    ERR_clear_error();
    return n ? (int)n : ERR_INTERNAL;
}

bool jwt_keys_verify(const struct jwt_keys *k, struct slice text, struct slice signature)
{
    uint8_t room[JWT_SIGNATURE_MAX];

    if (!k->method->key_type) {
        int n = jwt_keys_sign(k, text, room);
        return n > 0 && crypto_equal(slice_of(room, (size_t)n), signature);
    }
    if (k->method->curve_bits)
        signature = slice_of(room, pair_to_der(signature, (k->method->curve_bits + 7) / 8, room));
    EVP_MD_CTX *md = signature.n ? begin(k, false) : NULL;
    bool ok = md && EVP_DigestVerify(md, signature.p, signature.n, text.p, text.n) == 1;
    EVP_MD_CTX_free(md);
    ERR_clear_error(); /* TLS on this thread would take it for its own */
    return ok;
}
