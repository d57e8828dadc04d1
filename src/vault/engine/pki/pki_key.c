#include "vault/engine/pki/pki_key.h"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "base/base64.h"
#include "base/util.h"
#include "vault/engine/pki/pki_key_internal.h"

static const char *const kind_names[] = {"rsa", "ec", "ed25519"};

const struct pki_curve pki_curves[] = {
    {224, "P-224", SN_secp224r1, "1.3.132.0.33", 256},
    {256, "P-256", SN_X9_62_prime256v1, "1.2.840.10045.3.1.7", 256},
    {384, "P-384", SN_secp384r1, "1.3.132.0.34", 384},
    {521, "P-521", SN_secp521r1, "1.3.132.0.35", 512},
    {0},
};

int pki_kind_parse(struct slice s, enum pki_kind *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(kind_names); i++)
        if (slice_eq_str(s, kind_names[i])) {
            *ret = (enum pki_kind)i;
            return 0;
        }
    return -EINVAL;
}

const char *pki_kind_name(enum pki_kind k)
{
    return kind_names[k];
}

const struct pki_curve *pki_curve_of_bits(int64_t bits)
{
    for (const struct pki_curve *c = pki_curves; c->bits; c++)
        if (c->bits == bits)
            return c;
    return NULL;
}

const struct pki_curve *pki_curve_of_key(const EVP_PKEY *key)
{
    char name[64];

    if (EVP_PKEY_get_group_name(key, name, sizeof(name), NULL) != 1)
        return NULL;
    for (const struct pki_curve *c = pki_curves; c->bits; c++)
        if (strcmp(c->group, name) == 0 || strcmp(c->nist, name) == 0)
            return c;
    return NULL;
}

static int rsa_bits_check(int64_t bits, struct err *e)
{
    static const int64_t known[] = {2048, 3072, 4096, PKI_RSA_BITS_MAX};

    if (bits < PKI_RSA_BITS_MIN) {
        err_set(e, ERR_USAGE, "RSA keys < %d bits are unsafe and not supported: got %" PRId64,
                PKI_RSA_BITS_MIN, bits);
        return -EINVAL;
    }
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (bits == known[i])
            return 0;
    err_set(e, ERR_USAGE, "unsupported bit length for RSA key: %" PRId64, bits);
    return -EINVAL;
}

int pki_bits_check(struct slice kind, int64_t *bits, struct err *e)
{
    if (slice_eq_str(kind, "any") || slice_eq_str(kind, "ed25519"))
        return 0;
    if (slice_eq_str(kind, "rsa")) {
        *bits = *bits ? *bits : 2048;
        return rsa_bits_check(*bits, e);
    }
    if (slice_eq_str(kind, "ec")) {
        *bits = *bits ? *bits : 256;
        if (pki_curve_of_bits(*bits))
            return 0;
        err_set(e, ERR_USAGE, "unsupported bit length for EC key: %" PRId64, *bits);
        return -EINVAL;
    }
    err_set(e, ERR_USAGE, "unknown key type %.*s", (int)MIN(kind.n, (size_t)64), kind.p);
    return -EINVAL;
}

int pki_signature_bits_check(int64_t bits, struct err *e)
{
    if (bits == 0 || bits == 256 || bits == 384 || bits == 512)
        return 0;
    err_set(e, ERR_USAGE, "unsupported hash signature algorithm: %" PRId64, bits);
    return -EINVAL;
}

EVP_PKEY *pki_key_new(enum pki_kind k, int64_t bits)
{
    const struct pki_curve *c;

    switch (k) {
    case PKI_RSA:
        return EVP_RSA_gen((unsigned)bits);
    case PKI_EC:
        c = pki_curve_of_bits(bits);
        return c ? EVP_EC_gen(c->nist) : NULL;
    case PKI_ED25519:
        return EVP_PKEY_Q_keygen(NULL, NULL, "ED25519");
    }
    return NULL;
}

EVP_PKEY *pki_key_parse_der(struct slice der)
{
    const unsigned char *p = der.p;
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &p, (long)der.n);
    int id = key ? EVP_PKEY_get_base_id(key) : 0;

    if (id == EVP_PKEY_ED25519 || (id == EVP_PKEY_EC && pki_curve_of_key(key)) ||
        (id == EVP_PKEY_RSA && EVP_PKEY_get_bits(key) >= PKI_RSA_BITS_MIN))
        return key;
    EVP_PKEY_free(key);
    return NULL;
}

EVP_PKEY *pki_key_parse_pem(struct slice pem)
{
    BIO *bio = BIO_new_mem_buf(pem.p, (int)MIN(pem.n, (size_t)INT32_MAX));
    char *name = NULL, *header = NULL;
    unsigned char *der = NULL;
    long n = 0;
    EVP_PKEY *key = NULL;

    while (!key && bio && PEM_read_bio(bio, &name, &header, &der, &n) == 1) {
        if (strstr(name, "PRIVATE KEY"))
            key = pki_key_parse_der(slice_of(der, (size_t)n));
        OPENSSL_clear_free(der, (size_t)n);
        OPENSSL_free(name);
        OPENSSL_free(header);
    }
    BIO_free(bio);
    return key;
}

void pki_zero(struct slice s)
{
    union {
        const uint8_t *look;
        uint8_t *own;
    } p = {.look = s.p};

    if (s.n)
        OPENSSL_cleanse(p.own, s.n);
}

struct slice pki_pem(struct arena *a, const char *label, struct slice der)
{
    size_t nlabel = strlen(label), lines = (der.n + 47) / 48;
    size_t n = sizeof("-----BEGIN -----\n-----END -----") - 1 + 2 * nlabel +
               base64_encoded_len(der.n) + lines;
    char *text = arena_alloc(a, n + 1), *p = text;

    if (!text)
        return SLICE_EMPTY;
    p += snprintf(p, n + 1, "-----BEGIN %s-----\n", label);
    while (der.n) {
        size_t part = MIN(der.n, (size_t)48);

        base64_encode(der.p, part, p);
        p += base64_encoded_len(part);
        *p++ = '\n';
        der = slice_skip(der, part);
    }
    p += snprintf(p, n + 1 - (size_t)(p - text), "-----END %s-----", label);
    return slice_of(text, (size_t)(p - text));
}
