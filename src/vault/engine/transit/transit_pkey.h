/*
 * transit_pkey: asymmetric keys through OpenSSL: made, and checked against the type they
 * should have.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_PKEY_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_PKEY_H

#include <openssl/evp.h>

#include "base/arena.h"
#include "base/err.h"
#include "crypto/pkey.h"
#include "vault/engine/transit/transit_type.h"

#define ED25519_BYTES         32
#define ED25519_PRIVATE_BYTES 64 /* seed and public key, as Go keeps it */

/* A new key of the type (asymmetric, asserted). 0 or -EIO. */
int transit_pkey_make(const struct transit_type *t, EVP_PKEY **ret);
/* From a 32-byte seed. */
int transit_pkey_from_seed(const uint8_t seed[ED25519_BYTES], EVP_PKEY **ret);

/* Whether the key is of the type: family, curve, size of modulus. 0, or ERR_USAGE and what is
 * wrong. */
int transit_pkey_fits(const struct transit_type *t, const EVP_PKEY *pkey, struct err *e);
/* Whether private and public part belong together: for keys from outside. */
bool transit_pkey_whole(EVP_PKEY *pkey);

/* ed25519's own forms. 0 or -EINVAL. */
int transit_pkey_ed25519_public(const EVP_PKEY *pkey, uint8_t ret[ED25519_BYTES]);
int transit_pkey_ed25519_private(const EVP_PKEY *pkey, uint8_t ret[ED25519_PRIVATE_BYTES]);

#endif
