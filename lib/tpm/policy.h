/*
 * policy: which TPMs a company accepts and what their machines may have booted, as one signed JSON
 * file (docs/formats/trust-policy.md).
 *
 * The module is pure. The signature covers the text that is written from struct tpm_policy, so it
 * covers exactly what is used, whatever the file's layout. Everything lies in the caller's arena,
 * and nothing points into the text that was read.
 */
#ifndef TPM_POLICY_H
#define TPM_POLICY_H

#include "base/err.h"
#include "crypto/digest.h"
#include "crypto/pkey.h"
#include "tpm/pcr.h"

/* A fleet's agent keeps these copies on each server. */
#define TPM_POLICY_DIR      "/etc/stead/trust"
#define TPM_POLICY_FILE     TPM_POLICY_DIR "/policy.json"
#define TPM_POLICY_KEY_FILE TPM_POLICY_DIR "/policy-key.pem"

/* A policy is one value in etcd. This holds 2000 machines and 30 releases of 100 events each. */
#define TPM_POLICY_MAX (1024u * 1024)
/* A parsed text takes at most 50 times its size. */
#define TPM_POLICY_ARENA_MAX (64 * (size_t)TPM_POLICY_MAX)
/* Bytes of a name or a description. Two of them fit into one message. */
#define TPM_POLICY_TEXT_MAX 160

/* One extension of a PCR. It explains a refusal, and never decides one. */
struct tpm_measurement {
    unsigned pcr;
    uint8_t digest[SHA256_BYTES];
    const char *description; /* Printable ASCII. */
};

struct tpm_release {
    const char *name;
    int64_t not_after_s; /* Seconds since 1970, or 0 for no end. A TPM does not enforce it. */
    struct tpm_pcrs pcrs;
    struct tpm_measurement *events;
    size_t n_events;
    /* For TPM2_PolicyAuthorize with an empty policyRef: the signature with SHA-256 whose message is
     * the PolicyPCR digest of pcrs. It is ECDSA in DER, or RSASSA-PKCS1-v1_5. */
    struct slice signature;
};

struct tpm_policy_machine {
    uint8_t ek[SHA256_BYTES]; /* The hash of the endorsement key's SubjectPublicKeyInfo. */
    bool server;              /* It may be a server, and not only a worker. */
    const char *comment;
};

struct tpm_policy {
    int64_t serial;       /* From 1. A fleet takes only a higher one than it has. */
    bool required;        /* The fleet gives certificates only to attested machines. */
    struct slice *ek_cas; /* Certificates in DER. */
    struct tpm_policy_machine *machines;
    struct tpm_release *releases;
    size_t n_ek_cas, n_machines, n_releases;
    struct slice signature; /* Empty until it is signed. */
};

/* Reads the company's public key from PEM. The caller frees it. Returns 0, or ERR_MALFORMED, also
 * for a key that is neither P-256 nor RSA 2048. */
int tpm_policy_read_key(struct slice pem, EVP_PKEY **ret, struct err *e);
/* Reads a policy and verifies its signature, which covers those of its releases. Returns 0,
 * ERR_MALFORMED, ERR_LIMIT, or ERR_NOT_TRUSTED if the key has not signed it as it stands. */
int tpm_policy_read(struct arena *a, struct slice text, EVP_PKEY *key, struct tpm_policy *ret,
                    struct err *e);
/* The same without a look at the signatures, for editing a policy. */
int tpm_policy_read_unverified(struct arena *a, struct slice text, struct tpm_policy *ret,
                               struct err *e);
/* Signs each release and then the whole. Returns 0, ERR_MALFORMED for an unfit key, or ERR_LIMIT.
 */
int tpm_policy_sign(struct arena *a, struct tpm_policy *p, EVP_PKEY *private_key, struct err *e);
/* Gives the indented text of the file, followed by a NUL. Returns 0 or ERR_LIMIT. */
int tpm_policy_write(struct arena *a, const struct tpm_policy *p, struct slice *ret, struct err *e);

/* Returns the mask of the PCRs that any release names. */
uint32_t tpm_policy_mask(const struct tpm_policy *p);
/* Returns the entry for that endorsement key, or NULL. */
struct tpm_policy_machine *tpm_policy_find_machine(const struct tpm_policy *p,
                                                   const uint8_t ek[SHA256_BYTES]);
/* Finds the first release whose values are all among pcrs and which has not ended at now_s. Returns
 * 0, or ERR_PERMISSION_DENIED with the nearest release and its first PCR that differs. *ret is then
 * that nearest release, or NULL if the policy has none. */
int tpm_policy_match(const struct tpm_policy *p, const struct tpm_pcrs *pcrs, int64_t now_s,
                     const struct tpm_release **ret, struct err *e);

#endif
