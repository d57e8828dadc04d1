/*
 * pki_key: the keys that the engine accepts, with upstream's names and messages. crypto/pkey.h
 * generates, reads and writes them.
 */
#ifndef VAULT_ENGINE_PKI_PKI_KEY_H
#define VAULT_ENGINE_PKI_PKI_KEY_H

#include "base/err.h"
#include "crypto/pkey.h"
#include "crypto/x509/signer.h"

#define PKI_RSA_BITS_MIN 2048 /* less is not safe */
#define PKI_RSA_BITS_MAX 8192 /* more takes seconds to make */

/* "rsa", "ec", "ed25519": 0 or -EINVAL. */
int pki_kind_parse(struct slice s, enum pkey_kind *ret);
const char *pki_kind_name(enum pkey_kind k);
/* Whether a kind and its bits (0: the default) go together, "any" and 0 for roles; fills in the
 * default. 0, or -EINVAL with upstream's text in e. */
int pki_bits_check(struct slice kind, int64_t *bits, struct err *e);
/* 0, 256, 384, 512: 0, or -EINVAL with a text. */
int pki_signature_bits_check(int64_t bits, struct err *e);

/* A signature algorithm, with the name that revocation_signature_algorithm has for it. */
struct pki_algorithm {
    const char *name;
    enum pkey_kind kind;
    int hash_bits;
    bool pss;
};
/* By name, in any case. NULL if there is none. */
const struct pki_algorithm *pki_algorithm_find(struct slice name);
/* The name of a signer's algorithm. */
const char *pki_algorithm_name(const struct x509_signer *s);

/* PKCS#1, SEC 1 or PKCS#8, unencrypted, as PEM's content. NULL when it is none of a supported kind.
 */
EVP_PKEY *pki_key_parse_der(struct slice der);
/* The first supported private key of a PEM text; NULL if there is none before its end or a damaged
 * block. */
EVP_PKEY *pki_key_parse_pem(struct slice pem);

#endif
