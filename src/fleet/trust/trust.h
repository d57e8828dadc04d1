/*
 * trust: a server's side of attestation (attestation.h), and its copy of the fleet's policy.
 *
 * The settings name the policy by its digest. The copy in TPM_POLICY_FILE is used while it has that
 * digest, so a server whose certificates have ended, and which cannot read etcd, can still decide
 * about their renewal.
 */
#ifndef FLEET_TRUST_H
#define FLEET_TRUST_H

#include "fleet/fleet.h"
#include "fleet/trust/attestation.h"

#define QUOTE_ROUTE  "/v1/quote"
#define POLICY_ROUTE "/v1/policy"

/* Reads and verifies the policy that f's settings name. A fleet without one has an empty policy,
 * which requires nothing and lists no TPM. Returns what tpm_policy_read does, or etcd's failure. */
int trust_read_policy(struct fleet *f, struct tpm_policy *ret, struct err *e);
/* Gives the text of the policy that f's settings name, which the fleet must have. Returns 0, or why
 * it cannot be fetched. */
int trust_get_text(struct fleet *f, const char **ret, struct err *e);
/* trust_write_key writes TPM_POLICY_KEY_FILE from f's settings, and trust_write_copy also
 * TPM_POLICY_FILE. */
int trust_write_key(struct fleet *f, struct err *e);
int trust_write_copy(struct fleet *f, const char *text, struct err *e);
/* Whether the workers get the policy too, because they take images or release keys from it. */
bool trust_is_for_workers(const struct settings *s);
/* Brings this machine's copies of the policy and its key up to date, if the fleet has a policy.
 * Workers have them only if trust_is_for_workers says so. */
int trust_mirror(struct fleet *f, struct err *e);
/* Puts the fleet's policy back into etcd from this server's copy, if etcd lacks it. Returns 0,
 * ERR_CONFIG if the copy is not the policy that the settings name, or a failure of etcd. */
int trust_restore_policy(struct fleet *f, struct err *e);

/* attestation_challenge and attestation_verify with a key that lasts as long as this process. */
int trust_challenge(struct arena *a, const struct json *claim, struct json **ret, struct err *e);
int trust_verify(struct fleet *f, const struct json *proof, const struct purpose *purpose,
                 struct claim *ret, struct err *e);
/* Asks m's agent for its claim, and sends a challenge to that path. It gives a proof that has yet
 * to be verified. Returns what api_call does. */
int trust_fetch_proof(struct fleet *f, const struct machine *m, const char *path, struct json **ret,
                      struct err *e);
/* Gives the claim of this server's own TPM, after verifying its proof like that of any other
 * machine. */
int trust_verify_self(struct fleet *f, struct slice subject, struct claim *ret, struct err *e);

/* Calls attestation_decide with the policy that f's settings name. proven is NULL if the machine
 * has shown no proof. It also fails if that policy cannot be read. If m was read from etcd, its
 * first volume is stored there. */
int trust_decide(struct fleet *f, const struct claim *proven, bool invited, struct machine *m,
                 struct err *e);
/* Like trust_decide, with a policy that trust_read_policy has given. */
int trust_decide_by(struct fleet *f, const struct tpm_policy *policy, const struct claim *proven,
                    bool invited, struct machine *m, struct err *e);
/* Returns 0 if this server fits the policy or needs none, and otherwise a negative code. */
int trust_check_self(struct fleet *f, struct err *e);
/* Decides whether a member gets these certificates, or a secret if csrs is NULL, and records its
 * attestation. Returns 0, ERR_USER_NOT_FOUND, a failure of etcd, or what trust_decide does. */
int trust_check_member(struct fleet *f, const struct machine *member, const struct json *csrs,
                       const struct claim *proven, struct err *e);
/* Attests another server if the fleet requires that. It needs neither etcd nor vault. */
int trust_check_server(struct fleet *f, const struct machine *m, struct err *e);
/* Sends vault's shares to a server's agent, after attesting it if the fleet requires that. It needs
 * neither etcd nor vault. Returns ERR_PERMISSION_DENIED, or what api_call does. */
int trust_send_shares(struct fleet *f, const struct machine *to, const struct json *shares,
                      struct json **ret, struct err *e);

struct trust_counts {
    uint64_t passed, refused;
};
/* Returns how many attestations this process has judged. */
struct trust_counts trust_counts(void);

#endif
