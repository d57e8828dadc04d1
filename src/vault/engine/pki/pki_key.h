/*
 * pki_key: the key pairs of certificates: made, read, written, signed with. Pure but for the
 * randomness of generation, which is OpenSSL's.
 *
 * Private keys are written by hand (pki_der.h): OpenSSL 3's encoders take longer than making the
 * key. What held one is zeroed here; text that goes into an answer lies in the request's arena.
 */
#ifndef VAULT_ENGINE_PKI_PKI_KEY_H
#define VAULT_ENGINE_PKI_PKI_KEY_H

#include <openssl/evp.h>

#include "base/err.h"
#include "crypto/der.h"

#define PKI_SKI_BYTES     20   /* SHA-1, RFC 5280 4.2.1.2 (1) */
#define PKI_RSA_BITS_MIN  2048 /* less is not safe */
#define PKI_RSA_BITS_MAX  8192 /* more takes seconds to make */
#define PKI_SIGNATURE_MAX 2048 /* bytes: RSA of 16384 bits, in certificates brought along */

enum pki_kind { PKI_RSA, PKI_EC, PKI_ED25519 };

/* "rsa", "ec", "ed25519": 0 or -EINVAL. */
int pki_kind_parse(struct slice s, enum pki_kind *ret);
const char *pki_kind_name(enum pki_kind k);
/* Whether a kind and its bits (0: the default) go together, "any" and 0 for roles; fills in the
 * default. 0, or -EINVAL with upstream's text in e. */
int pki_bits_check(struct slice kind, int64_t *bits, struct err *e);
/* 0, 256, 384, 512: 0, or -EINVAL with a text. */
int pki_signature_bits_check(int64_t bits, struct err *e);

/* A new pair, the caller's. NULL when OpenSSL refuses. */
EVP_PKEY *pki_key_new(enum pki_kind k, int64_t bits);
/* PKCS#1, SEC 1 or PKCS#8, unencrypted, as PEM's content. NULL when it is none of a supported kind.
 */
EVP_PKEY *pki_key_parse_der(struct slice der);
/* The first private key block of a PEM text. */
EVP_PKEY *pki_key_parse_pem(struct slice pem);

struct pki_public {
    enum pki_kind kind;
    int bits;
    struct slice spki; /* SubjectPublicKeyInfo, DER, in the arena */
    uint8_t ski[PKI_SKI_BYTES];
};
/* 0; -EINVAL: a kind or curve we do not serve; -ENOMEM. */
int pki_public(struct arena *a, const EVP_PKEY *key, struct pki_public *ret);

/* The private key as DER: traditional (PKCS#1, SEC 1; PKCS#8 for Ed25519) or PKCS#8. In the arena:
 * zero it (pki_zero) once used. */
int pki_private_der(struct arena *a, const EVP_PKEY *key, bool pkcs8, struct slice *ret);
/* The label PEM has for it: "EC PRIVATE KEY", ... */
const char *pki_private_label(const EVP_PKEY *key, bool pkcs8);
/* Zeroes bytes of ours that a slice looks at. */
void pki_zero(struct slice s);

/* PEM with its last newline off, as answers have it. An empty slice when the arena is used up. */
struct slice pki_pem(struct arena *a, const char *label, struct slice der);

struct pki_signer {
    EVP_PKEY *key;
    enum pki_kind kind;
    int hash_bits; /* 256, 384, 512; of no meaning to Ed25519 */
    bool pss;
};
/* signature_bits 0: the default; with an EC key the curve decides, as upstream has it. */
struct pki_signer pki_signer(EVP_PKEY *key, enum pki_kind kind, int key_bits,
                             int64_t signature_bits, bool pss);
/* Signs and wraps: SEQUENCE { tbs, algorithm, signature }: a certificate, a request, a CRL. */
int pki_signed(struct arena *a, const struct pki_signer *s, struct slice tbs, struct slice *ret);
/* The AlgorithmIdentifier, which certificates and CRLs repeat inside. */
void pki_signer_algorithm(struct der *d, const struct pki_signer *s);

static inline void cleanup_pkey_p(EVP_PKEY **p)
{
    EVP_PKEY_free(*p);
}
#define cleanup_pkey __attribute__((cleanup(cleanup_pkey_p)))

#endif
