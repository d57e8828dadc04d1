/*
 * log_turn: copies what is new in one machine's logs, up to a checkpoint that its TPM signs.
 */
#ifndef FLEET_LOG_TURN_H
#define FLEET_LOG_TURN_H

#include "fleet/fleet.h"
#include "fleet/trust/ledger.h"

/* What all turns of a run have in common. Several threads may use it at once. */
struct log_terms {
    bool all; /* A log is copied even if its copy is fresh. */
    int64_t period_s;
    unsigned turn_ms;          /* The time for one machine. A longer log is continued next time. */
    uint64_t share[LOG_KINDS]; /* The bytes that each copy may have. */
    /* The last entry of the ledger, which each checkpoint covers. Without a ledger, seq is 0. */
    int64_t ledger_seq;
    const char *ledger_hash;
};

struct log_turn {
    const struct machine *machine;
    const char *id;
    struct log_extent known; /* The last checkpoint that any server has taken of these logs. */
    bool signs_ledger; /* The turn is also due if the last checkpoint lacks a ledger's entry. */
    /* log_turn_take sets the rest. */
    struct log_extent extent; /* What the copy has afterwards. */
    bool was_due;
    bool lacks_record; /* The record could not be written, which no audit can find out. */
};

/* Copies the machine's logs if they are due. Any failure goes into the machine's record. It returns
 * only the failures that an operator should see. */
int log_turn_take(const struct log_terms *terms, struct log_turn *turn, struct err *e);

#endif
