/*
 * signature: verifies a signature in the usual form for its key, which is ECDSA in DER,
 * RSASSA-PKCS1-v1_5, or Ed25519.
 */
#ifndef CRYPTO_SIGNATURE_H
#define CRYPTO_SIGNATURE_H

#include <openssl/evp.h>

#include "base/slice.h"

/* md hashes the message, and is NULL for Ed25519. A failure of OpenSSL also gives false, and leaves
 * no error in its queue. */
bool signature_verifies(EVP_PKEY *key, const EVP_MD *md, struct slice message,
                        struct slice signature);

#endif
