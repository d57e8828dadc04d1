/* cert_names: what a certificate says of its owner, against what an entry asks. */
#include <openssl/asn1.h>
#include <openssl/bn.h>
#include <openssl/err.h>
#include <openssl/objects.h>
#include <openssl/x509v3.h>

#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/auth/cert.h"
#include "vault/core/go_text.h"

/* "0a:1b" */
static struct slice hex_text(struct arena *a, const uint8_t *p, size_t n, const char *between)
{
    struct slice all = SLICE_EMPTY;
    size_t gap = strlen(between);
    char *out = arena_alloc(a, n * (2 + gap) + 1), *at = out;

    for (size_t i = 0; out && i < n; i++)
        at += snprintf(at, 3 + gap, "%s%02x", i ? between : "", p[i]);
    if (out)
        all = slice_of(out, (size_t)(at - out));
    return all;
}

/*
 * Single values.
 */

static struct slice of_octets(struct arena *a, const ASN1_OCTET_STRING *s)
{
    return s ? hex_text(a, ASN1_STRING_get0_data(s), (size_t)ASN1_STRING_length(s), ":")
             : SLICE_EMPTY;
}

struct slice cert_subject_key_id(struct arena *a, X509 *leaf)
{
    return of_octets(a, X509_get0_subject_key_id(leaf));
}

struct slice cert_authority_key_id(struct arena *a, X509 *leaf)
{
    return of_octets(a, X509_get0_authority_key_id(leaf));
}

struct slice cert_public_key(struct arena *a, X509 *leaf)
{
    unsigned char *der = NULL;
    int n = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(leaf), &der);
    uint8_t sum[SHA256_BYTES];
    char hex[2 * SHA256_BYTES];

    if (n <= 0)
        return SLICE_EMPTY;
    sha256(slice_of(der, (size_t)n), sum);
    OPENSSL_free(der);
    hex_encode(sum, sizeof sum, hex);
    return slice_of(arena_dup(a, hex, sizeof hex), sizeof hex);
}

struct slice cert_serial(struct arena *a, X509 *leaf)
{
    BIGNUM *n = ASN1_INTEGER_to_BN(X509_get0_serialNumber(leaf), NULL);
    char *text = n ? BN_bn2dec(n) : NULL;
    struct slice s = text ? slice_of(arena_dup(a, text, strlen(text)), strlen(text)) : SLICE_EMPTY;

    OPENSSL_free(text);
    BN_free(n);
    return s;
}

static bool is_text(const uint8_t *p, size_t n)
{
    static const int types[] = {V_ASN1_UTF8STRING, V_ASN1_PRINTABLESTRING, V_ASN1_IA5STRING,
                                V_ASN1_T61STRING, V_ASN1_NUMERICSTRING};

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (n && p[0] == types[i])
            return true;
    return false;
}

struct slice cert_extension(struct arena *a, X509 *leaf, struct slice oid, bool hex)
{
    struct slice name = slice_of(arena_dup(a, oid.p, oid.n), oid.n), ret = SLICE_EMPTY;
    ASN1_OBJECT *obj = name.p ? OBJ_txt2obj((const char *)name.p, 1) : NULL;
    int at = obj ? X509_get_ext_by_OBJ(leaf, obj, -1) : -1;
    const ASN1_OCTET_STRING *v = at >= 0 ? X509_EXTENSION_get_data(X509_get_ext(leaf, at)) : NULL;

    ASN1_OBJECT_free(obj);
    ERR_clear_error();
    if (!v)
        return SLICE_EMPTY;
    const uint8_t *p = ASN1_STRING_get0_data(v);
    size_t n = (size_t)ASN1_STRING_length(v);
    if (hex || !is_text(p, n))
        return hex_text(a, p, n, "");
    const uint8_t *end = p;
    ASN1_TYPE *t = d2i_ASN1_TYPE(NULL, &end, (long)n);
    if (t && end == p + n)
        ret = x509_string_utf8(a, t->value.asn1_string);
    ASN1_TYPE_free(t);
    ERR_clear_error();
    return ret;
}

/*
 * Lists of patterns: one of them must fit; an empty list is met by anybody.
 */

static bool any_glob(const struct json *patterns, struct slice s)
{
    json_each (p, patterns)
        if (s.p && text_glob(p->text, s))
            return true;
    return false;
}

/* Alternative names of one type. */
static bool any_san(const struct json *patterns, X509 *leaf, int type)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    bool found = false;

    for (int i = 0; i < sk_GENERAL_NAME_num(names) && !found; i++) {
        const GENERAL_NAME *n = sk_GENERAL_NAME_value(names, i);
        if (n->type == type) /* DNS, email and URI are all IA5Strings */
            found = any_glob(patterns, slice_of(ASN1_STRING_get0_data(n->d.ia5),
                                                (size_t)ASN1_STRING_length(n->d.ia5)));
    }
    GENERAL_NAMES_free(names);
    ERR_clear_error();
    return found;
}

/* Attributes of the subject of one type. */
static bool any_attribute(struct arena *a, const struct json *patterns, X509 *leaf, int nid)
{
    const X509_NAME *name = X509_get_subject_name(leaf);
    int at = -1;

    while ((at = X509_NAME_get_index_by_NID(name, nid, at)) >= 0)
        if (any_glob(patterns,
                     x509_string_utf8(a, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)))))
            return true;
    return false;
}

static bool meets_name(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_glob(p, x509_common_name(a, leaf)) || any_san(p, leaf, GEN_DNS) ||
           any_san(p, leaf, GEN_EMAIL);
}
static bool meets_common_name(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_glob(p, x509_common_name(a, leaf));
}
static bool meets_dns(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_san(p, leaf, GEN_DNS);
}
static bool meets_email(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_san(p, leaf, GEN_EMAIL);
}
static bool meets_uri(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_san(p, leaf, GEN_URI);
}
static bool meets_unit(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_attribute(a, p, leaf, NID_organizationalUnitName);
}
static bool meets_organization(struct arena *a, const struct json *p, X509 *leaf)
{
    return any_attribute(a, p, leaf, NID_organizationName);
}

/* "OID:pattern" or "hex:OID:pattern": all of them. */
static bool meets_extensions(struct arena *a, const struct json *required, X509 *leaf)
{
    struct slice hex = slice_str("hex:");

    json_each (e, required) {
        bool as_hex = slice_starts(e->text, hex);
        struct slice rest = as_hex ? slice_skip(e->text, hex.n) : e->text;
        const uint8_t *colon = rest.n ? memchr(rest.p, ':', rest.n) : NULL;
        if (!colon)
            return false;
        struct slice oid = slice_of(rest.p, (size_t)(colon - rest.p));
        struct slice got = cert_extension(a, leaf, oid, as_hex);
        if (!got.p || !text_glob(slice_skip(rest, oid.n + 1), got))
            return false;
    }
    return true;
}

bool cert_meets(struct arena *a, const struct json *entry, X509 *leaf)
{
    static const struct {
        const char *list;
        bool (*meets)(struct arena *a, const struct json *patterns, X509 *leaf);
    } rules[] = {
        {"allowed_names", meets_name},
        {"allowed_common_names", meets_common_name},
        {"allowed_dns_sans", meets_dns},
        {"allowed_email_sans", meets_email},
        {"allowed_uri_sans", meets_uri},
        {"allowed_organizational_units", meets_unit},
        {"allowed_organizations", meets_organization},
        {"required_extensions", meets_extensions},
    };

    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        const struct json *list = json_get(entry, rules[i].list);
        if (list && list->n && !rules[i].meets(a, list, leaf))
            return false;
    }
    return true;
}
