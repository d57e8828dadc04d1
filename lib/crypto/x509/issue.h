/*
 * x509/issue: a self-signed certificate, a certificate request, and a certificate signed by a CA,
 * each in one call.
 *
 *     EVP_PKEY *key = pkey_generate(PKEY_EC, 256);
 *     struct x509_cert ca = {.subject.cn = SLICE_LIT("Example CA"),
 *                            .not_before_s = now_s, .not_after_s = now_s + 86400, .ca = true,
 *                            .key_usage = X509_USAGE_CERT_SIGN | X509_USAGE_CRL_SIGN};
 *     r = x509_self_sign(a, &ca, key, &der);
 *     text = pem_encode(a, PEM_LABEL_CERTIFICATE, der);
 *
 * The caller's template gives names, usages, constraints and lifetime. These functions fill in the
 * public key, the issuer and the key identifiers, and a random serial number unless the template
 * has one. They sign with the key's default algorithm; x509/cert.h offers the others.
 *
 * All return DER in the arena. The result is 0; -EINVAL for a key that is not supported or a
 * malformed OID or constraint; -ERANGE for a lifetime that ends before it begins or lies outside
 * the years 1970 to 9999; -EIO if signing fails; -ENOMEM or -EFBIG.
 */
#ifndef CRYPTO_X509_ISSUE_H
#define CRYPTO_X509_ISSUE_H

#include <openssl/x509.h>

#include "crypto/x509/cert.h"

int x509_self_sign(struct arena *a, const struct x509_cert *template, EVP_PKEY *key,
                   struct slice *ret);

/* Makes a PKCS#10 request that key signs. */
int x509_make_csr(struct arena *a, const struct x509_csr *template, EVP_PKEY *key,
                  struct slice *ret);

/* Certifies subject_key, which comes from pkey_public or x509_csr_read. Nothing else of a request
 * is used: the caller copies the names that it approves into the template. The certificate may
 * outlive the CA's. Also returns -EKEYREJECTED if ca is not a CA or ca_key is not its key. */
int x509_issue(struct arena *a, const struct x509_cert *template,
               const struct pkey_public *subject_key, X509 *ca, EVP_PKEY *ca_key,
               struct slice *ret);

#endif
