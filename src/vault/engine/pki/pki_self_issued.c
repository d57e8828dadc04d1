/* root/sign-self-issued: another root's certificate under our signature, so that who trusts us
 * trusts it while they move. */
#include <openssl/x509v3.h>

#include "base/util.h"
#include "crypto/pem.h"
#include "vault/engine/pki/pki_ca.h"
#include "vault/engine/pki/pki_verify.h"

/* All its extensions but the issuer's key id, which changes. */
static int extensions(struct arena *a, const X509 *cert, struct x509_cert *ret)
{
    int n = X509_get_ext_count(cert);

    ret->extra = arena_alloc(a, ((size_t)n + 1) * sizeof(*ret->extra));
    if (!ret->extra)
        return -ENOMEM;
    for (int i = 0; i < n; i++) {
        X509_EXTENSION *x = X509_get_ext(cert, i);

        if (OBJ_obj2nid(X509_EXTENSION_get_object(x)) == NID_authority_key_identifier)
            continue;
        struct slice der = x509_extension_der(a, x);
        if (!der.n)
            return -ENOMEM;
        ret->extra[ret->nextra++] = der;
    }
    return 0;
}

static int serial_of(const X509 *cert, uint8_t out[X509_SERIAL_BYTES])
{
    const ASN1_INTEGER *s = X509_get0_serialNumber(cert);
    size_t n = (size_t)ASN1_STRING_length(s);

    if (n > X509_SERIAL_BYTES)
        return -EINVAL;
    memset(out, 0, X509_SERIAL_BYTES);
    memcpy(out + X509_SERIAL_BYTES - n, ASN1_STRING_get0_data(s), n);
    return 0;
}

/* The same certificate, described anew. */
static int describe(struct arena *a, X509 *cert, struct x509_cert *ret)
{
    EVP_PKEY *key = X509_get0_pubkey(cert);
    struct pkey_public pub;

    *ret = (struct x509_cert){.max_path_len = -1};
    ret->subject.raw = x509_name_der(a, X509_get_subject_name(cert));
    if (!key || pkey_public(a, key, &pub) < 0 || serial_of(cert, ret->serial) < 0 ||
        !ret->subject.raw.n)
        return -EINVAL;
    ret->spki = pub.spki;
    ret->not_before_s = x509_time_s(X509_get0_notBefore(cert));
    ret->not_after_s = x509_time_s(X509_get0_notAfter(cert));
    return extensions(a, cert, ret);
}

static int sign(struct request *rq, X509 *cert)
{
    struct x509_signer signer;
    struct x509_cert c;
    struct pki_ca ca;
    struct slice der;
    int r;

    if (X509_check_ca(cert) != 1)
        return req_fail(rq, 400, "given certificate is not a CA certificate");
    if (X509_self_signed(cert, 1) != 1)
        return req_fail(rq, 400, "given certificate is not self-issued");
    r = pki_ca_get(rq, pki_ca_ref(rq), PKI_USE_ISSUE, &ca);
    if (r != 0)
        return r;
    if (req_bool(rq, "require_matching_certificate_algorithms") &&
        EVP_PKEY_get_base_id(X509_get0_pubkey(cert)) != EVP_PKEY_get_base_id(ca.key->pkey))
        return req_fail(rq, 400,
                        "signing certificate's and given certificate's key types differ, "
                        "and require_matching_certificate_algorithms is set");
    if (describe(rq->arena, cert, &c) < 0)
        return req_fail(rq, 400,
                        "given certificate has a key or serial number that is not "
                        "supported");
    c.issuer = ca.issuer->subject;
    c.aki = ca.issuer->ski;
    c.urls = ca.urls;
    signer = x509_signer(ca.key->pkey, ca.key->pub.kind, ca.key->pub.bits, 0, false);
    r = x509_cert_build(rq->arena, &c, &signer, &der);
    if (r == 0)
        r = pki_verify_signed(rq, ca.issuer, &c, der);
    if (r < 0)
        return r;
    out_str(rq, "certificate", pem_encode_trimmed(rq->arena, "CERTIFICATE", der));
    out_str(rq, "issuing_ca", ca.issuer->pem);
    return 0;
}

static int sign_self_issued(struct request *rq)
{
    struct slice pem = req_str(rq, "certificate");
    X509 *cert;
    int r;

    if (pem.n == 0)
        return req_fail(rq, 400, "missing \"certificate\" parameter");
    cert = x509_read_pem(slice_of(pem.p, MIN(pem.n, (size_t)PKI_BUNDLE_MAX)));
    if (!cert)
        return req_fail(rq, 400, "certificate could not be PEM-decoded");
    r = sign(rq, cert);
    X509_free(cert);
    return r;
}

static const struct field fields[] = {
    {"certificate", F_STR, NULL, "A self-signed CA certificate as PEM"},
    {"issuer_ref", F_STR, "default", "The issuer that signs"},
    {"require_matching_certificate_algorithms", F_BOOL, NULL,
     "Refuse when its key is of another kind than ours"},
    {0},
};

const struct route pki_self_issued_routes[] = {
    {"root/sign-self-issued", .write = sign_self_issued, .fields = fields, .sudo = true,
     .help = "Another root's certificate under our signature."},
    {"issuer/:issuer_ref/sign-self-issued", .write = sign_self_issued, .fields = fields,
     .help = "The same by a chosen issuer."},
    {0},
};
