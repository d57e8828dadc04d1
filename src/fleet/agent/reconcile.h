/*
 * reconcile: performs one round of an agent's periodic work, by the rules of core/round.h.
 */
#ifndef FLEET_RECONCILE_H
#define FLEET_RECONCILE_H

#include "fleet/fleet.h"

/* Returns 0, or the first failure. *ret_confirmed says whether the roster has come from etcd. */
int reconcile(struct fleet *f, bool *ret_confirmed, struct err *e);
/* These renew the certificates that are due, and unseal a server's vault with another's keys. A
 * round does both unless the fleet requires attestation, because it must not wait for a TPM. */
int reconcile_certificates(struct fleet *f, struct err *e);
int reconcile_unseal(struct fleet *f, struct err *e);
/* Replaces the roster by the current one, as a round does. */
int reconcile_roster(struct fleet *f, struct err *e);

#endif
