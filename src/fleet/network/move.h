/*
 * move: what the fleet does when a machine has another address.
 *
 * The machine's record is written last, and the steps before it may be repeated.
 */
#ifndef FLEET_MOVE_H
#define FLEET_MOVE_H

#include "fleet/fleet.h"

/* Returns ERR_IN_USE if an agent with m's key responds at m's address, and otherwise 0. */
int move_check_vacated(struct fleet *f, const struct machine *m, struct err *e);
/* Checks by f->roster that m may have that address. Returns 0, ERR_USAGE or ERR_IN_USE. */
int move_check_address(const struct fleet *f, const struct machine *m, const char *address,
                       struct err *e);
/* On a server, gives the machine with that key the address in etcd's members, flannel's leases and
 * the registry, and refreshes f->roster. Another server's Raft node is removed from vault, to join
 * again. Returns 0, a refusal of the checks above, ERR_CONFIG if a quorum needs the machine, or a
 * failure of etcd or vault. In a dry run, the machine may still run at its old address. */
int move_register(struct fleet *f, const char *key, const char *address, bool dry_run,
                  struct err *e);

/* Returns ERR_CONFIG if f->roster has this machine at another address, and otherwise 0. A copy of
 * its disk may have moved while it was off, so a server then stops its etcd and vault. */
int move_guard(struct fleet *f, struct err *e);

#endif
