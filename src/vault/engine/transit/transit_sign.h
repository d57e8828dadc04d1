/*
 * transit_sign: signatures and HMACs with a transit key.
 *
 * ECDSA and RSA sign a hash of the input (or the input itself when it is hashed already), ed25519
 * the input. Signatures are "vault:vN:BASE64"; with marshaling jws ECDSA gives r and s side by
 * side, and everything is in URL-safe base64.
 *
 * Errors as in transit_crypto.h.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_SIGN_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_SIGN_H

#include "crypto/digest.h"
#include "vault/engine/transit/transit_key.h"

#define TRANSIT_SALT_AUTO 0 /* Go's numbers, which clients may send */
#define TRANSIT_SALT_HASH (-1)

struct transit_sign_opts {
    bool no_hash; /* "none" */
    enum digest digest;
    bool prehashed;
    bool pkcs1v15; /* RSA: instead of PSS */
    bool jws;
    int salt; /* PSS: bytes, or TRANSIT_SALT_AUTO, TRANSIT_SALT_HASH */
};

/* public_key: of a derived key, 32 bytes; else empty. */
struct transit_signature {
    struct slice text, public_key;
    int64_t version;
};
int transit_sign(const struct transit_key *k, struct arena *a, const struct transit_sign_opts *o,
                 int64_t version, struct slice context, struct slice input,
                 struct transit_signature *ret, struct err *e);
/* *ret_valid says whether it is good; an error that it could not be tried. */
int transit_verify(const struct transit_key *k, struct arena *a, const struct transit_sign_opts *o,
                   struct slice context, struct slice input, struct slice signature,
                   bool *ret_valid, struct err *e);
/* The public key of a derived ed25519 key for a context, 32 bytes. */
int transit_derived_public(const struct transit_version *v, struct slice context,
                           uint8_t ret[ED25519_BYTES], struct err *e);

/* version: 0 for the latest. */
int transit_hmac(const struct transit_key *k, struct arena *a, enum digest d, int64_t version,
                 struct slice input, struct slice *ret, struct err *e);
int transit_hmac_verify(const struct transit_key *k, struct arena *a, enum digest d,
                        struct slice input, struct slice hmac, bool *ret_valid, struct err *e);

#endif
