/*
 * attestation: the messages by which a machine proves its TPM and what it has booted, and the
 * decision that follows (docs/components/fleet.md). The module does no I/O.
 *
 *     machine -> server    claim: EK, AK and PCRs
 *     machine <- server    challenge: a ticket, and a secret for that EK and AK
 *     machine -> server    proof: claim, ticket and quote
 *
 * The quote's nonce is made from the secret, the machine's key and the subject of its request. The
 * server derives the secret from the ticket again, so a challenge takes none of its memory. Until
 * the ticket ends, a proof can be repeated, but only by the same machine and for the same subject.
 */
#ifndef FLEET_ATTESTATION_H
#define FLEET_ATTESTATION_H

#include "fleet/core/roster.h"
#include "tpm/attest.h"
#include "tpm/policy.h"

/* How long a challenge is valid. A slow chip may need a minute to derive its endorsement key. */
#define CHALLENGE_TTL_S 120

/* What a machine says about its TPM. Only attestation_verify shows that it is true. */
struct claim {
    struct slice ek, ak;  /* The public areas of the endorsement key and the attestation key. */
    struct slice ek_cert; /* DER, or empty. */
    struct tpm_pcrs pcrs; /* Always those of TPM_POLICY_PCRS. */
    uint8_t ek_hash[SHA256_BYTES];
    const char *ek_text;   /* The EK's hash in hexadecimal. */
    struct slice ek_chain; /* As tpm_ek_chain gives it. */
    const char *volume;    /* TPM_PCR_VOLUME in hexadecimal. */
    /* The machine claims that `volume` names an encrypted volume. No quote covers this flag, so it
     * can only pin a volume, and never unpin one. */
    bool encrypted;
};

/* Sets ek_hash and ek_text from ek, and volume from pcrs. Both return 0 or ERR_USAGE. */
int claim_identify(struct arena *a, struct claim *c, struct err *e);
int claim_read(struct arena *a, const struct json *obj, struct claim *ret, struct err *e);
struct json *claim_json(struct arena *a, const struct claim *c);

/* What a proof is good for. */
struct purpose {
    const char *machine_key; /* The fingerprint of the key that sends the request. */
    /* One of the SUBJECT_ constants, or the JSON of the certificate requests. */
    struct slice subject;
};
#define SUBJECT_JOIN   SLICE_LIT("join")
#define SUBJECT_SECRET SLICE_LIT("secret") /* The machine asks for a secret. */
/* Another server is about to send this server the unseal keys. */
#define SUBJECT_UNSEAL   SLICE_LIT("unseal")
#define SUBJECT_PERIODIC SLICE_LIT("periodic") /* A server has sent its periodic challenge. */

/* Returns the subject of a member's request with that body. */
struct slice attestation_subject(struct arena *a, const struct json *body);

struct verifier {
    uint8_t key[SHA256_BYTES]; /* Random and secret. */
    uint64_t now_s;            /* By a clock that never goes back while the key is in use. */
};

/* Makes the challenge for the JSON of a claim. Returns 0 or ERR_USAGE. */
int attestation_challenge(struct arena *a, const struct verifier *v, const struct json *claim,
                          struct json **ret, struct err *e);
void attestation_nonce(struct slice secret, const struct purpose *purpose,
                       uint8_t out[static SHA256_BYTES]);
/* Gives the claim that a proof shows to be true. Returns 0, ERR_USAGE, ERR_PERMISSION_DENIED, or
 * ERR_UNAVAILABLE for a ticket that has ended or is not this verifier's. */
int attestation_verify(struct arena *a, const struct verifier *v, const struct json *proof,
                       const struct purpose *purpose, struct claim *ret, struct err *e);

struct applicant {
    const struct claim *claim; /* NULL if the machine has shown no claim. */
    bool invited;              /* The machine is a member, or has shown a token for its role. */
    int64_t now_s;             /* Since 1970. */
    int64_t floor_s; /* A release that had expired by this time is refused, whatever now_s is. */
};

/* Decides whether the policy lets machine m join or get anything secret. If it does so for a claim,
 * m->tpm is updated. Returns 0, ERR_PERMISSION_DENIED, or ERR_IN_USE if the TPM is another's. */
int attestation_decide(const struct tpm_policy *p, const struct roster *roster,
                       const struct applicant *who, struct machine *m, struct err *e);
/* The part of attestation_decide that needs no policy: whether a fleet with these settings accepts
 * the machine's disk. Returns 0 or ERR_PERMISSION_DENIED. */
int attestation_check_disk(const struct settings *s, const struct claim *c, struct err *e);

#endif
