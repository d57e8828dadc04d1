/*
 * ledger_update: keeps the ledger in step with the roster, the policy and this server's copies.
 *
 * Each server adds what it knows and the ledger lacks, and writes the files of the policies and
 * keys that only the ledger has. The order of the servers does not matter.
 */
#ifndef FLEET_LEDGER_UPDATE_H
#define FLEET_LEDGER_UPDATE_H

#include "fleet/fleet.h"
#include "fleet/trust/ledger.h"

/* Does that on a server of a trusted fleet, and refreshes f->roster. l has to be empty. Returns 0,
 * a negated errno, a failure of etcd, ERR_IN_USE if the lock is taken, ERR_NOT_FOUND if this server
 * lacks an old policy, or ERR_NOT_TRUSTED if etcd has another ledger. After a failure, l has what
 * this server's copy has. */
int ledger_update(struct fleet *f, struct ledger *l, struct err *e);
/* Calls ledger_update around a change that might otherwise be over before a server has seen it. A
 * failure is only a warning on stderr. It does nothing unless the fleet is trusted. */
void ledger_update_or_warn(const struct fleet *f);

#endif
