/*
 * transit_crypto: encryption and decryption with a transit key.
 *
 * AEAD: nonce (12), ciphertext, tag (16). RSA: one block, of OAEP with SHA-256 unless PKCS #1 v1.5
 * is asked for. Derived keys come from HKDF-SHA256(key, no salt, info = context). Convergent keys
 * (version 3 of upstream's scheme) derive 32 bytes more, an HMAC key; the nonce is HMAC-SHA256(it,
 * plaintext), cut, so that one plaintext in one context always has one ciphertext.
 *
 * Results lie in the arena. Errors: ERR_USAGE, the caller's mistake, with the text to answer;
 * ERR_INTERNAL; -ENOMEM.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_CRYPTO_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_CRYPTO_H

#include "vault/engine/transit/transit_key.h"

#define TRANSIT_TOO_OLD "ciphertext or signature version is disallowed by policy (too old)"

struct transit_args {
    int64_t version; /* 0: the latest; not for decrypting */
    struct slice context, nonce, ad;
    struct slice padding; /* of RSA keys: "oaep", which is the default, or "pkcs1v15" */
};

int transit_encrypt(const struct transit_key *k, struct arena *a, const struct transit_args *in,
                    struct slice plain, struct slice *ret, struct err *e);
int transit_decrypt(const struct transit_key *k, struct arena *a, const struct transit_args *in,
                    struct slice text, struct slice *ret, struct err *e);
/* n bytes for a context. 0, or ERR_USAGE without a context. */
int transit_derive(const struct transit_version *v, struct slice context, uint8_t *out, size_t n,
                   struct err *e);
/* The version a ciphertext or signature names, checked against the key's minimum. */
int transit_text_version(const struct transit_key *k, struct slice text, const char *what,
                         const struct transit_version **ret, struct slice *ret_body, struct err *e);

#endif
