/*
 * membership: adding machines to the fleet and removing them, on a server.
 *
 * The machine's key in the registry comes first and goes last, and the steps between may be
 * repeated. So whatever a failure leaves is visible, and is completed by the next attempt.
 */
#ifndef FLEET_MEMBERSHIP_H
#define FLEET_MEMBERSHIP_H

#include "fleet/fleet.h"

/* Checks, by a fresh roster, that the machine could be admitted now. Returns what roster_check_new
 * does, ERR_SEALED, or ERR_UNAVAILABLE if the policy is no longer the one that f had. */
int membership_check_new(struct fleet *f, const struct machine *m, struct err *e);
/* Admits a machine whose MACHINE_FILE has that certificate. A server becomes a learner of etcd, and
 * f->initial_cluster is set for it. f->roster has the machine afterwards. */
int membership_admit(struct fleet *f, struct machine *m, const char *cert, struct err *e);

/* Checks, by a fresh roster, that removing the machine keeps the quorum. Returns 0, ERR_NOT_FOUND,
 * ERR_SEALED, ERR_CONFIG, or ERR_IN_USE if this server is being removed and the other is not. */
int membership_check_removal(struct fleet *f, const char *name, struct err *e);
/* Makes that check, and takes away all of the machine's rights. It must be another machine. One
 * that has taken its name meanwhile is left alone, with ERR_NOT_FOUND. */
int membership_remove(struct fleet *f, const struct machine *which, struct err *e);

/* Promotes the learners that should vote now, by a fresh roster. */
int membership_promote(struct fleet *f, struct err *e);

#endif
