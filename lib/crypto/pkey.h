/*
 * pkey: asymmetric keys of OpenSSL, read from and written as DER and PEM.
 *
 * DER of a private key is PKCS#8, of a public key SubjectPublicKeyInfo. An EVP_PKEY is read-only
 * once made and may be used by many threads; each operation has a context of its own.
 */
#ifndef CRYPTO_PKEY_H
#define CRYPTO_PKEY_H

#include <openssl/evp.h>

#include "base/arena.h"

#define PKEY_DER_MAX 8192 /* a private RSA key of 4096 bits takes 2400 */

static inline void cleanup_pkey_p(EVP_PKEY **p)
{
    EVP_PKEY_free(*p);
}
#define cleanup_pkey __attribute__((cleanup(cleanup_pkey_p)))

/* A new key on a curve ("P-521"), the caller's to free. 0 or -EIO. */
int pkey_make_ec(const char *curve, EVP_PKEY **ret);

/* 0, or -EINVAL. Bytes behind the value are refused. */
int pkey_read_private(struct slice der, EVP_PKEY **ret);
int pkey_read_public(struct slice der, EVP_PKEY **ret);
int pkey_read_public_pem(struct slice pem, EVP_PKEY **ret);

/* In the arena; empty on failure. */
struct slice pkey_private_der(struct arena *a, EVP_PKEY *pkey);
struct slice pkey_public_der(struct arena *a, EVP_PKEY *pkey);
enum pkey_pem { PEM_PUBLIC, PEM_PKCS8, PEM_TRADITIONAL };
/* With its last line end. */
struct slice pkey_pem(struct arena *a, EVP_PKEY *pkey, enum pkey_pem what);

#endif
