/* What the files of pki_key share: the curves. */
#ifndef VAULT_ENGINE_PKI_PKI_KEY_INTERNAL_H
#define VAULT_ENGINE_PKI_PKI_KEY_INTERNAL_H

#include "vault/engine/pki/pki_key.h"

struct pki_curve {
    int bits;
    const char *nist, *group; /* OpenSSL's two names */
    const char *oid;
    int hash_bits; /* the digest that goes with it */
};
extern const struct pki_curve pki_curves[]; /* bits 0 at the end */

const struct pki_curve *pki_curve_of_bits(int64_t bits);
/* NULL: another curve, explicit parameters, or no EC key. */
const struct pki_curve *pki_curve_of_key(const EVP_PKEY *key);

#endif
