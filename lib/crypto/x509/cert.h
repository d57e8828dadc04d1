/*
 * pki_cert: certificates and requests as bytes. Pure: a description and a signer in, DER out. The
 * serial number, times and names are the caller's.
 */
#ifndef CRYPTO_X509_CERT_H
#define CRYPTO_X509_CERT_H

#include "crypto/x509/constraints.h"
#include "vault/engine/pki/pki_key.h"
#include "vault/engine/pki/pki_names.h"

#define PKI_SERIAL_BYTES 20 /* the most RFC 5280 4.1.2.2 allows, positive */
#define PKI_SERIAL_TEXT  (3 * PKI_SERIAL_BYTES)

struct pki_subject {
    struct slice raw; /* DER of a whole Name: stands for all the rest */
    struct pki_strs country, organization, ou, locality, province, street_address, postal_code;
    struct slice cn, serial_number;
    struct pki_strs user_ids;
};

struct pki_ip {
    uint8_t bytes[16];
    uint8_t n; /* 4 or 16 */
};

struct pki_sans {
    struct pki_strs dns, emails, uris;
    struct pki_ip *ips;
    size_t nips;
    struct pki_other_san *others;
    size_t nothers;
};

/* Where to fetch the issuer, its CRL, its OCSP. */
struct pki_urls {
    struct pki_strs issuing, crl, ocsp;
};

struct pki_cert {
    uint8_t serial[PKI_SERIAL_BYTES];
    int64_t not_before_s, not_after_s; /* since 1970 */
    struct pki_subject subject;
    struct pki_sans sans;
    uint32_t key_usage;
    struct pki_strs eku; /* OIDs */
    bool ca, basic_constraints;
    int max_path_len; /* below 0: unbounded */
    struct pki_strs policies;
    struct pki_constraints constraints;
    struct pki_urls urls;
    struct slice *extra; /* whole Extensions as DER; they win over ours of the same kind */
    size_t nextra;
    struct slice spki, ski;
    struct slice issuer; /* DER of its Name; p NULL: the subject, self-signed */
    struct slice aki;    /* the issuer's key id; empty: left out */
};

/* DER in the arena. 0, -EINVAL (an OID that is none), -EIO (signing), -ENOMEM, -EFBIG. */
int pki_cert_build(struct arena *a, const struct pki_cert *c, const struct pki_signer *s,
                   struct slice *ret);

/* Whether c->extra has name constraints, which would take the place of c->constraints. */
bool pki_cert_extra_constraints(const struct pki_cert *c);

struct pki_csr {
    struct pki_subject subject;
    struct pki_sans sans;
    struct slice spki;
    bool basic_constraints; /* asks for CA:TRUE */
    uint32_t key_usage;     /* 0: asks for none */
};
/* PKCS#10, the same codes. */
int pki_csr_build(struct arena *a, const struct pki_csr *c, const struct pki_signer *s,
                  struct slice *ret);

/* "aa:bb:..", lower case, with any separator. */
struct slice pki_serial_text(struct arena *a, struct slice bytes, char separator);
/* A text with ':', '-' or neither to the form with '-', lower case: the name under which a
 * certificate is kept. An empty slice: no serial number. */
struct slice pki_serial_key(struct arena *a, struct slice text);
/* "10.0.0.1" or "::1": 0 or -EINVAL. */
int pki_ip_parse(struct slice text, struct pki_ip *ret);

/* For CRLs and others that carry extensions: SEQUENCE { id, critical, OCTETS(what was written since
 * mark) }. */
void pki_extension(struct der *d, const char *oid, bool critical, size_t mark);
/* AuthorityKeyIdentifier. */
void pki_extension_aki(struct der *d, struct slice key_id);

#endif
