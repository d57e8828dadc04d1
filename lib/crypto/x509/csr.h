/*
 * pki_csr: what a PKCS#10 request asks for. The reader of foreign bytes here is OpenSSL; this takes
 * its answer apart.
 */
#ifndef CRYPTO_X509_CSR_H
#define CRYPTO_X509_CSR_H

#include <openssl/x509.h>

#include "crypto/x509/cert.h"

#define PKI_CSR_NAMES_MAX 1000 /* alternative names in one request */

struct pki_request {
    struct pki_subject subject; /* raw and cn, serial_number, user_ids */
    struct pki_sans sans;
    struct pki_public pub;
    struct slice *extensions; /* whole, DER; without basicConstraints */
    size_t nextensions;
};

/* PEM (or DER) of a request whose signature is right. All in the arena. 0; -EINVAL and why in e. */
int pki_csr_read(struct arena *a, struct slice text, struct pki_request *ret, struct err *e);

/* The same without looking at the signature: for the fuzz target, whose inputs have none that is
 * right. */
int pki_csr_take_apart(struct arena *a, struct slice text, struct pki_request *ret, struct err *e);

#endif
