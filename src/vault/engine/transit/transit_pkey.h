/*
 * transit_pkey: asymmetric keys through OpenSSL: made, read, written, checked against the type they
 * should have.
 *
 * DER of a private key is PKCS#8, of a public key SubjectPublicKeyInfo. An EVP_PKEY is read-only
 * once made and may be used by many threads; each operation has a context of its own.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_PKEY_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_PKEY_H

#include <openssl/evp.h>

#include "base/arena.h"
#include "base/err.h"
#include "vault/engine/transit/transit_type.h"

#define ED25519_BYTES         32
#define ED25519_PRIVATE_BYTES 64   /* seed and public key, as Go keeps it */
#define TRANSIT_DER_MAX       8192 /* a private RSA key of 4096 bits takes 2400 */

static inline void cleanup_pkey_p(EVP_PKEY **p)
{
    EVP_PKEY_free(*p);
}
#define cleanup_pkey __attribute__((cleanup(cleanup_pkey_p)))

/* A new key of the type (asymmetric, asserted). 0 or -EIO. */
int transit_pkey_make(const struct transit_type *t, EVP_PKEY **ret);
/* Any RSA modulus: for the wrapping key. */
int transit_pkey_make_rsa(unsigned bits, EVP_PKEY **ret);
/* From a 32-byte seed. */
int transit_pkey_from_seed(const uint8_t seed[ED25519_BYTES], EVP_PKEY **ret);

/* 0, or -EINVAL. Bytes behind the value are refused. */
int transit_pkey_read_private(struct slice der, EVP_PKEY **ret);
int transit_pkey_read_public(struct slice der, EVP_PKEY **ret);
int transit_pkey_read_public_pem(struct slice pem, EVP_PKEY **ret);
/* Whether the key is of the type: family, curve, size of modulus. 0, or ERR_USAGE and what is
 * wrong. */
int transit_pkey_fits(const struct transit_type *t, const EVP_PKEY *pkey, struct err *e);
/* Whether private and public part belong together: for keys from outside. */
bool transit_pkey_whole(EVP_PKEY *pkey);

/* In the arena; empty on failure. */
struct slice transit_pkey_private_der(struct arena *a, EVP_PKEY *pkey);
struct slice transit_pkey_public_der(struct arena *a, EVP_PKEY *pkey);
enum pkey_pem { PEM_PUBLIC, PEM_PKCS8, PEM_TRADITIONAL };
/* With its last line end. */
struct slice transit_pkey_pem(struct arena *a, EVP_PKEY *pkey, enum pkey_pem what);
/* ed25519's own forms. 0 or -EINVAL. */
int transit_pkey_ed25519_public(const EVP_PKEY *pkey, uint8_t ret[ED25519_BYTES]);
int transit_pkey_ed25519_private(const EVP_PKEY *pkey, uint8_t ret[ED25519_PRIVATE_BYTES]);

/* RSA-OAEP, one hash for both uses as Go has it. In the arena. 0, -EINVAL (too long; does not
 * open), -ENOMEM. */
int transit_oaep_seal(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice plain,
                      struct slice *ret);
int transit_oaep_open(EVP_PKEY *pkey, const EVP_MD *md, struct arena *a, struct slice sealed,
                      struct slice *ret);

#endif
