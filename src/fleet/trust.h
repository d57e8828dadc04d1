/*
 * trust: a server's side of attestation (attestation.h), and its copy of the fleet's policy.
 *
 * The settings name the policy by its digest. The copy in TPM_POLICY_FILE is used while it has that
 * digest, so a server whose certificates have ended, and which cannot read etcd, can still decide
 * about their renewal.
 */
#ifndef FLEET_TRUST_H
#define FLEET_TRUST_H

#include "fleet/attestation.h"
#include "fleet/fleet.h"

/* Gives the verified policy that f's settings name. A fleet without one has an empty policy, which
 * requires nothing and lists no TPM. */
int trust_load(struct fleet *f, struct tpm_policy *ret, struct err *e);
/* Brings TPM_POLICY_FILE and TPM_POLICY_KEY_FILE up to date, if the fleet has a policy. */
int trust_mirror(struct fleet *f, struct err *e);

/* attestation_challenge and attestation_verify with a key that lasts as long as this process. */
int trust_challenge(struct arena *a, const struct json *claim, struct json **ret, struct err *e);
int trust_verify(struct fleet *f, const struct json *proof, const struct purpose *purpose,
                 struct claim *ret, struct err *e);
/* Gives the claim of this server's own TPM, after that has proven it like any other. */
int trust_verify_self(struct fleet *f, struct slice subject, struct claim *ret, struct err *e);

/* Decides whether the member with that key gets these certificates, and records its attestation.
 * proven is NULL if it has shown no proof. Returns 0, a failure of etcd, or what attestation_decide
 * does. */
int trust_check_renewal(struct fleet *f, const char *key, const struct json *csrs,
                        const struct claim *proven, struct err *e);

#endif
