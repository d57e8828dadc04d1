/*
 * trusted: what `stead init --trusted` asks of a machine, and the files that it adds there.
 *
 * The checks change nothing, and pass in any other fleet. Whether a machine is admitted is still
 * decided by attestation_decide alone.
 */
#ifndef FLEET_TRUSTED_H
#define FLEET_TRUSTED_H

#include "fleet/fleet.h"
#include "tpm/policy.h"

#define TRUSTED_SUSPEND_AFTER "1h"

/* Returns 0, or ERR_CONFIG if the policy is not for a fleet with these settings. This check also
 * applies to other fleets. */
int trusted_check_policy(const struct settings *s, const struct tpm_policy *p, struct err *e);
/* Checks that this machine has a TPM, and the disk and the kernel that f's settings need. Returns 0
 * or ERR_CONFIG. */
int trusted_check_machine(struct fleet *f, struct err *e);
/* Attests the founder, and sets f->self.tpm. Returns 0, ERR_CONFIG or ERR_PERMISSION_DENIED. */
int trusted_check_founder(struct fleet *f, const struct tpm_policy *p, struct err *e);
/* Whether the fleet is trusted, and each server reports that its TPM would unseal its vault. */
bool trusted_servers_unseal(struct fleet *f);

/* Returns the block seal "tpm" for vault's settings, or "" in another fleet. */
const char *trusted_seal_settings(struct fleet *f);
/* These are write_files and remove_files of service.h, for vault and for the policy. */
int trusted_write_seal_files(struct fleet *f, struct err *e);
int trusted_remove_seal_files(struct fleet *f, struct err *e);
int trusted_write_policy_files(struct fleet *f, struct err *e);
int trusted_remove_policy_files(struct fleet *f, struct err *e);

#endif
