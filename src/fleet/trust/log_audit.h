/*
 * log_audit: opens a directory of copies for an audit, and finds out which of its ledger a TPM has
 * signed. It reads only files (docs/reference/trust.md).
 */
#ifndef FLEET_LOG_AUDIT_H
#define FLEET_LOG_AUDIT_H

#include "fleet/fleet.h"
#include "fleet/trust/ledger.h"
#include "tpm/policy.h"

struct log_release {
    struct tpm_release release;
    int64_t serial; /* That of the newest policy with this release. */
    struct log_release *next;
};

struct log_audit {
    const char *dir, *keys;
    int64_t now_s, max_age_s;
    /* Earlier events and boots are verified, but not shown or checked against the policy. */
    uint64_t since_ns;
    /* log_audit_open sets the rest. */
    struct ledger whole; /* The ledger as the directory has it. */
    /* The part of it that a server's TPM has signed. Only this part can excuse anything. */
    struct ledger ledger;
    /* The object in members.json. It decides only for the copies of release 0.4, without a ledger.
     */
    struct json *members;
    /* An object whose keys are the IDs of all logs with a membership, a key or a copy. */
    struct json *ids;
    /* What the fleet's policies have, each only once. A large fleet's policies would otherwise fill
     * the memory in a year. */
    struct log_release *public_releases;
    struct map private_releases; /* Lists of struct log_release, by their owners. */
    struct map acknowledged;     /* Arrays of problems, by the IDs of the logs. */
    struct json *problems;       /* An array of the problems that concern no single machine. */
};

/* Reads what all machines share into f's arena. Returns 0, ERR_NOT_FOUND if the directory is not
 * one of copies, or the failure of a file or of a policy's signature. */
int log_audit_open(struct fleet *f, struct log_audit *audit, struct err *e);
/* Releases an audit, whether or not it was opened. */
void log_audit_close(struct log_audit *audit);
/* Whether the ledger has the entry that a checkpoint's request names, if it names one. */
bool log_audit_has_entry(struct log_audit *audit, const struct json *request);
/* Returns the name of the release that allows these PCRs at that time on the TPM whose endorsement
 * key has the hash ek, or "" for none. The newest policy that has the PCRs decides, so an older
 * policy cannot revive a retired release. */
const char *log_audit_find_release(const struct log_audit *audit, const uint8_t *ek,
                                   const struct tpm_pcrs *pcrs, int64_t time_s);
/* Whether the logs with this ID should still be growing. */
bool log_audit_is_member(const struct log_audit *audit, const char *id);

#endif
