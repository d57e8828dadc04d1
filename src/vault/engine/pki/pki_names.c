#include "vault/engine/pki/pki_names.h"

#include <ctype.h>
#include <strings.h>

#include "base/util.h"
#include "crypto/der.h"

bool pki_contains(struct slice s, const char *part)
{
    return s.n && memmem(s.p, s.n, part, strlen(part));
}

bool pki_globs(const struct slice_list *patterns, struct slice s)
{
    for (size_t i = 0; i < patterns->n; i++)
        if (text_glob(patterns->v[i], s))
            return true;
    return false;
}

static bool has(struct slice s, uint8_t c)
{
    return s.n && memchr(s.p, c, s.n);
}

/* Before and after the first c; false when there is none. */
static bool cut(struct slice s, uint8_t c, struct slice *before, struct slice *after)
{
    const uint8_t *at = s.n ? memchr(s.p, c, s.n) : NULL;

    *before = at ? slice_of(s.p, (size_t)(at - s.p)) : s;
    *after = at ? slice_of(at + 1, s.n - before->n - 1) : SLICE_EMPTY;
    return at;
}

static bool label_ok(struct slice s)
{
    if (s.n == 0 || s.p[0] == '-' || s.p[s.n - 1] == '-')
        return false;
    for (size_t i = 0; i < s.n; i++)
        if (!isascii(s.p[i]) || (!isalnum(s.p[i]) && s.p[i] != '-'))
            return false;
    return true;
}

/* "*", "*baz", "baz*", "b*z": what stands beside the star are labels. */
static bool wild_label_ok(struct slice s)
{
    struct slice left, right;

    cut(s, '*', &left, &right);
    return (left.n == 0 || label_ok(left)) && (right.n == 0 || label_ok(right));
}

bool pki_hostname_ok(struct slice s)
{
    struct slice label, rest;
    bool more;

    if (cut(s, '.', &label, &rest) && has(label, '*') && wild_label_ok(label))
        s = rest;
    if (s.n > 1 && s.p[s.n - 1] == '.')
        s.n--;
    do {
        more = cut(s, '.', &label, &rest);
        if (!label_ok(label))
            return false;
        s = rest;
    } while (more);
    return true;
}

bool pki_name_fits_dns(struct slice s)
{
    struct slice label, rest;
    bool more;

    if (s.n > 1 && s.p[s.n - 1] == '.')
        s.n--;
    if (s.n > PKI_NAME_MAX)
        return false;
    for (size_t i = 0; i < s.n; i++)
        if (!isascii(s.p[i]))
            return false;
    do {
        more = cut(s, '.', &label, &rest);
        if (label.n == 0 || label.n > PKI_LABEL_MAX)
            return false;
        s = rest;
    } while (more);
    return true;
}

static bool eq_fold(struct slice a, struct slice b)
{
    return a.n == b.n && (a.n == 0 || strncasecmp((const char *)a.p, (const char *)b.p, a.n) == 0);
}

/* s ends with "." and base. */
static bool below(struct slice s, struct slice base)
{
    return s.n > base.n && s.p[s.n - base.n - 1] == '.' &&
           eq_fold(slice_skip(s, s.n - base.n), base);
}

static bool glob_fold(struct slice pat, struct slice s)
{
    uint8_t a[PKI_NAME_MAX], b[2 * PKI_NAME_MAX];

    if (pat.n > sizeof(a) || s.n > sizeof(b))
        return false;
    for (size_t i = 0; i < pat.n; i++)
        a[i] = (uint8_t)tolower(pat.p[i]);
    for (size_t i = 0; i < s.n; i++)
        b[i] = (uint8_t)tolower(s.p[i]);
    return text_glob(slice_of(a, pat.n), slice_of(b, s.n));
}

/* A name taken apart: what the rules look at. */
struct name {
    struct slice whole;
    struct slice reduced; /* the domain of an address, what follows a wildcard's label */
    struct slice wild;    /* the label with '*' */
    bool email, wildcard;
};

/* RFC 6125 6.4.3: one '*', in the first label. false: malformed. */
static bool take_wildcard(struct name *n)
{
    struct slice label, rest;

    cut(n->reduced, '.', &label, &rest);
    if (has(rest, '*'))
        return false;
    n->wild = label;
    n->reduced = rest;
    return cut(label, '*', &label, &rest) && !has(rest, '*');
}

static bool take_apart(struct slice s, struct name *ret)
{
    struct slice user, domain;

    *ret = (struct name){.whole = s, .reduced = s};
    for (size_t i = 0; i < s.n; i++)
        if (iscntrl(s.p[i])) /* a NUL makes one name look like another */
            return false;
    if (cut(s, '@', &user, &domain)) {
        if (has(domain, '@'))
            return false;
        ret->email = true;
        ret->reduced = domain;
    }
    if (!has(ret->reduced, '*'))
        return true;
    ret->wildcard = true;
    return !ret->email && take_wildcard(ret);
}

static bool hostname_enforced(const struct name *n)
{
    if (n->reduced.n && !(pki_name_fits_dns(n->reduced) && pki_hostname_ok(n->reduced)))
        return false;
    return !n->wildcard || wild_label_ok(n->wild);
}

static bool localhost_allows(const struct pki_role *r, const struct name *n)
{
    static const char *const bases[] = {"localhost", "localdomain"};

    for (size_t i = 0; i < ARRAY_LEN(bases); i++) {
        if (slice_eq_str(n->reduced, bases[i]))
            return true;
        if (r->allow_subdomains && below(n->reduced, slice_str(bases[i])))
            return true;
    }
    return false;
}

static bool display_name_allows(const struct pki_role *r, struct slice display,
                                const struct name *n)
{
    struct slice user, domain;

    if (display.n == 0)
        return false;
    if (slice_eq(n->whole, display))
        return true;
    if (!r->allow_subdomains)
        return false;
    if (n->email && cut(display, '@', &user, &domain) && !has(domain, '@') &&
        below(n->reduced, domain))
        return true;
    return below(n->reduced, display) || (n->wildcard && slice_eq(n->reduced, display));
}

static bool domain_allows(const struct pki_role *r, struct slice domain, const struct name *n)
{
    if (domain.n == 0)
        return false;
    if (r->allow_bare_domains &&
        (eq_fold(n->whole, domain) || (n->email && eq_fold(n->reduced, domain))))
        return true;
    if (r->allow_subdomains &&
        (below(n->reduced, domain) || (n->wildcard && eq_fold(n->reduced, domain))))
        return true;
    return r->allow_glob_domains && has(domain, '*') && glob_fold(domain, n->whole);
}

bool pki_name_allowed(const struct pki_role *r, struct slice display, struct slice s)
{
    struct name n;

    if (!take_apart(s, &n) || (n.wildcard && !r->allow_wildcard_certificates))
        return false;
    if (r->enforce_hostnames && !hostname_enforced(&n))
        return false;
    if (r->allow_any_name)
        return true;
    if (r->allow_localhost && localhost_allows(r, &n))
        return true;
    if (r->allow_token_displayname && display_name_allows(r, display, &n))
        return true;
    for (size_t i = 0; i < r->allowed_domains.n; i++)
        if (domain_allows(r, r->allowed_domains.v[i], &n))
            return true;
    return false;
}

static bool list_has(const struct slice_list *l, const char *word)
{
    for (size_t i = 0; i < l->n; i++)
        if (slice_eq_str(l->v[i], word))
            return true;
    return false;
}

bool pki_cn_allowed(const struct pki_role *r, struct slice display, struct slice cn)
{
    if (r->cn_validations.n == 1 && list_has(&r->cn_validations, "disabled"))
        return true;
    if (!pki_name_allowed(r, display, cn))
        return false;
    if (r->cn_validations.n == 0)
        return true;
    return list_has(&r->cn_validations, has(cn, '@') ? "email" : "hostname");
}

int pki_other_san_parse(struct slice s, struct x509_other_san *ret)
{
    struct slice rest, type;

    if (!cut(s, ';', &ret->oid, &rest) || !cut(rest, ':', &type, &ret->value))
        return -EINVAL;
    if (!eq_fold(type, SLICE_LIT("utf8")) && !eq_fold(type, SLICE_LIT("utf-8")))
        return -EINVAL;
    return der_oid_ok(ret->oid) && ret->value.n ? 0 : -EINVAL;
}

enum pki_other_verdict pki_other_san_allowed(const struct pki_role *r,
                                             const struct x509_other_san *san)
{
    enum pki_other_verdict verdict = PKI_OTHER_BAD_OID;
    struct x509_other_san rule;

    if (r->allowed_other_sans.n == 1 && slice_eq_str(r->allowed_other_sans.v[0], "*"))
        return PKI_OTHER_OK;
    for (size_t i = 0; i < r->allowed_other_sans.n; i++) {
        if (pki_other_san_parse(r->allowed_other_sans.v[i], &rule) < 0 ||
            !slice_eq(rule.oid, san->oid))
            continue;
        if (text_glob(rule.value, san->value))
            return PKI_OTHER_OK;
        verdict = PKI_OTHER_BAD_VALUE;
    }
    return verdict;
}

/* Without what the long forms have before, upper or lower case. */
static struct slice without(struct slice s, const char *prefix)
{
    size_t n = strlen(prefix);

    return s.n > n && eq_fold(slice_of(s.p, n), slice_str(prefix)) ? slice_skip(s, n) : s;
}

uint32_t pki_key_usage(const struct slice_list *names)
{
    static const char *const bits[] = {
        "DigitalSignature", "ContentCommitment", "KeyEncipherment",
        "DataEncipherment", "KeyAgreement",      "CertSign",
        "CRLSign",          "EncipherOnly",      "DecipherOnly",
    };
    uint32_t v = 0;

    for (size_t i = 0; i < names->n; i++)
        for (size_t b = 0; b < ARRAY_LEN(bits); b++)
            if (eq_fold(without(names->v[i], "KeyUsage"), slice_str(bits[b])))
                v |= 1u << b;
    return v;
}

const char *pki_ext_key_usage(struct slice name)
{
    static const struct {
        const char *name, *oid;
    } usages[] = {
        {"Any", "2.5.29.37.0"},
        {"ServerAuth", X509_EKU_SERVER_AUTH},
        {"ClientAuth", X509_EKU_CLIENT_AUTH},
        {"CodeSigning", "1.3.6.1.5.5.7.3.3"},
        {"EmailProtection", "1.3.6.1.5.5.7.3.4"},
        {"IPSECEndSystem", "1.3.6.1.5.5.7.3.5"},
        {"IPSECTunnel", "1.3.6.1.5.5.7.3.6"},
        {"IPSECUser", "1.3.6.1.5.5.7.3.7"},
        {"TimeStamping", "1.3.6.1.5.5.7.3.8"},
        {"OCSPSigning", "1.3.6.1.5.5.7.3.9"},
        {"MicrosoftServerGatedCrypto", "1.3.6.1.4.1.311.10.3.3"},
        {"NetscapeServerGatedCrypto", "2.16.840.1.113730.4.1"},
        {"MicrosoftCommercialCodeSigning", "1.3.6.1.4.1.311.2.1.22"},
        {"MicrosoftKernelCodeSigning", "1.3.6.1.4.1.311.61.1.1"},
    };

    for (size_t i = 0; i < ARRAY_LEN(usages); i++)
        if (eq_fold(without(name, "ExtKeyUsage"), slice_str(usages[i].name)))
            return usages[i].oid;
    return NULL;
}
