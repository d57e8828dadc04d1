/*
 * transit_type: the kinds of keys transit knows and what each can do: one table.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_TYPE_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_TYPE_H

#include "base/slice.h"
#include "crypto/aead.h"

#define TRANSIT_HMAC_KEY_MIN 32 /* bytes; upstream's bounds for type hmac */
#define TRANSIT_HMAC_KEY_MAX 512

enum transit_family { FAMILY_AEAD, FAMILY_ED25519, FAMILY_EC, FAMILY_RSA, FAMILY_HMAC };

struct transit_type {
    const char *name;
    enum transit_family family;
    bool encrypts, signs, derives;
    bool hashes_input;       /* signatures are over a hash of the input */
    const char *shown;       /* "name" of a version's public key */
    enum aead_kind aead;     /* AEAD */
    unsigned key_bytes;      /* AEAD */
    unsigned bits;           /* RSA: of the modulus; EC: of the field */
    const char *group;       /* EC: OpenSSL's name of the curve */
    const char *cipher_mode; /* what clients of 2016 look for, or NULL */
    const char *open_error;  /* AEAD: what Go's cipher says when it does not verify */
};

/* NULL when there is no such type. */
const struct transit_type *transit_type_find(struct slice name);
/* By number, for tests over all of them; NULL past the end. */
const struct transit_type *transit_type_nth(size_t i);
/* Whether it is made of a public and a private part. */
static inline bool transit_type_asymmetric(const struct transit_type *t)
{
    return t->family == FAMILY_ED25519 || t->family == FAMILY_EC || t->family == FAMILY_RSA;
}

#endif
