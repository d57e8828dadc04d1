/*
 * x509/signer: the signature on a certificate, a certificate request or a CRL (RFC 5280 4.1.1).
 */
#ifndef CRYPTO_X509_SIGNER_H
#define CRYPTO_X509_SIGNER_H

#include "crypto/der.h"
#include "crypto/pkey.h"

struct x509_signer {
    EVP_PKEY *key; /* borrowed */
    enum pkey_kind kind;
    int hash_bits; /* 256, 384 or 512; Ed25519 ignores it */
    bool pss;
};
/* Chooses the algorithm for a key. signature_bits (0 means 256) and pss apply to RSA alone; for an
 * EC key the curve decides, as in Go. */
struct x509_signer x509_signer(EVP_PKEY *key, enum pkey_kind kind, int key_bits,
                               int64_t signature_bits, bool pss);
/* Writes the AlgorithmIdentifier, which certificates and CRLs repeat in their signed part. */
void x509_signer_algorithm(struct der *d, const struct x509_signer *s);
/* Signs tbs and returns SEQUENCE { tbs, algorithm, signature } in the arena. The result is 0, -EIO
 * if signing fails, -ENOMEM or -EFBIG. */
int x509_sign(struct arena *a, const struct x509_signer *s, struct slice tbs, struct slice *ret);

#endif
