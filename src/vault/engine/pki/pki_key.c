#include "vault/engine/pki/pki_key.h"

#include <strings.h>

#include "crypto/pem.h"

static const char *const kind_names[] = {"rsa", "ec", "ed25519"};

int pki_kind_parse(struct slice s, enum pkey_kind *ret)
{
    for (size_t i = 0; i < ARRAY_LEN(kind_names); i++)
        if (slice_eq_str(s, kind_names[i])) {
            *ret = (enum pkey_kind)i;
            return 0;
        }
    return -EINVAL;
}

const char *pki_kind_name(enum pkey_kind k)
{
    return kind_names[k];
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
        if (pkey_curve_of_bits(*bits))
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

static const struct pki_algorithm algorithms[] = {
    {"SHA256WithRSA", PKEY_RSA, 256, false},   {"SHA384WithRSA", PKEY_RSA, 384, false},
    {"SHA512WithRSA", PKEY_RSA, 512, false},   {"SHA256WithRSAPSS", PKEY_RSA, 256, true},
    {"SHA384WithRSAPSS", PKEY_RSA, 384, true}, {"SHA512WithRSAPSS", PKEY_RSA, 512, true},
    {"ECDSAWithSHA256", PKEY_EC, 256, false},  {"ECDSAWithSHA384", PKEY_EC, 384, false},
    {"ECDSAWithSHA512", PKEY_EC, 512, false},  {"Ed25519", PKEY_ED25519, 256, false},
    {"PureEd25519", PKEY_ED25519, 256, false},
};

const struct pki_algorithm *pki_algorithm_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(algorithms); i++)
        if (name.n == strlen(algorithms[i].name) &&
            strncasecmp((const char *)name.p, algorithms[i].name, name.n) == 0)
            return &algorithms[i];
    return NULL;
}

const char *pki_algorithm_name(const struct x509_signer *s)
{
    for (const struct pki_algorithm *a = algorithms; a < algorithms + ARRAY_LEN(algorithms); a++)
        if (a->kind == s->kind && a->hash_bits == s->hash_bits && a->pss == s->pss)
            return a->name;
    return "";
}

EVP_PKEY *pki_key_parse_der(struct slice der)
{
    cleanup_pkey EVP_PKEY *key = NULL;
    enum pkey_kind kind;

    if (pkey_read_private_any(der, &key) < 0 || pkey_kind_of(key, &kind) < 0 ||
        (kind == PKEY_EC && !pkey_curve_of_key(key)) ||
        (kind == PKEY_RSA && EVP_PKEY_get_bits(key) < PKI_RSA_BITS_MIN))
        return NULL;
    return take_ptr(&key);
}

/* Returns 1, which ends the search, once it has a key. */
static int take_key(void *ctx, const char *label, struct slice der)
{
    EVP_PKEY **key = ctx;

    if (strstr(label, "PRIVATE KEY"))
        *key = pki_key_parse_der(der);
    return *key != NULL;
}

EVP_PKEY *pki_key_parse_pem(struct slice pem)
{
    EVP_PKEY *key = NULL;

    return pem_each(pem, take_key, &key) > 0 ? key : NULL;
}
