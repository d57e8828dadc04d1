/*
 * policy_file: the files that the commands of `stead trust` read and write.
 */
#ifndef FLEET_POLICY_FILE_H
#define FLEET_POLICY_FILE_H

#include "fleet/trust/prover.h"
#include "tpm/device.h"

#define OPT_TPM(type)                                                                              \
    OPT_STR("tpm", type, tpm, .arg = "PATH",                                                       \
            .help = "the TPM's device or socket (default: " TPM_LINK                               \
                    " if it exists, or " TPM_DEVICE_DEFAULT ")")
#define OPT_EVENT_LOG(type)                                                                        \
    OPT_STR("event-log", type, event_log, .arg = "FILE",                                           \
            .help =                                                                                \
                "the firmware's event log (default: the kernel's copy, unless --tpm is given)")

/* Reads a policy, and verifies it unless key is NULL. Returns a negated errno, or what
 * tpm_policy_read does. */
int policy_file_read(struct fleet *f, const char *path, EVP_PKEY *key, struct tpm_policy *ret,
                     struct err *e);

/* A verified policy, with the text and the settings that a fleet stores for it. */
struct signed_policy {
    struct tpm_policy policy;
    struct settings_trust trust;
    const char *text;
};
/* Reads, verifies and reviews a policy. Returns what policy_file_read does. */
int policy_file_read_signed(struct fleet *f, const char *path, EVP_PKEY *key,
                            struct signed_policy *ret, struct err *e);
/* Warns on stderr of entries that admit too much, and removes free text from the descriptions of
 * events. The policy's signature does not cover the result. */
void policy_file_review(struct fleet *f, struct tpm_policy *p);
/* Reviews the policy, signs it unless the signer is NULL, and replaces the file atomically,
 * with a text that can be read again. */
int policy_file_write(struct fleet *f, const char *path, struct tpm_policy *p,
                      const struct tpm_signer *signer, struct err *e);
/* Reads a public key, which the caller frees. */
int policy_file_read_key(struct fleet *f, const char *path, EVP_PKEY **ret, struct err *e);
/* Reads the event log that the two options name. The log only serves to explain refusals, so a
 * failure to read the default log is a note on stderr, and gives an empty log. */
int policy_file_read_log(struct fleet *f, const char *tpm, const char *path,
                         struct tpm_eventlog *ret, struct err *e);
/* Prints what the policy allows. */
void policy_file_summarize(const struct tpm_policy *p);

#endif
