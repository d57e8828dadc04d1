/*
 * locks: the rollout lock of `stead upgrade` and `stead config`, and locksmith's reboot locks.
 * core/turn.h says how they exclude each other. The functions may also return a failure of etcd.h.
 */
#ifndef FLEET_LOCKS_H
#define FLEET_LOCKS_H

#include "fleet/fleet.h"

/* The holder of the rollout lock, from the names of a command and of its server. */
#define ROLLOUT_HOLDER "'stead %s' on %s"

/* Takes or renews the rollout lock for ttl_s seconds. The holder is a text for people, and a lock
 * with the same text is taken over. Returns 0, or ERR_IN_USE if it has another holder. */
int locks_take_rollout(struct fleet *f, const char *holder, int64_t ttl_s, struct err *e);
/* Returns 0, also if the lock is free, or ERR_IN_USE if it has another holder. */
int locks_release_rollout(struct fleet *f, const char *holder, struct err *e);
/* Returns 0, or ERR_IN_USE if the rollout lock is held. A worker may call it too. */
int locks_check_no_rollout(struct fleet *f, struct err *e);
/* Returns 0, ERR_UNAVAILABLE if a machine that is not ignored holds the reboot lock of any group,
 * or ERR_MALFORMED. */
int locks_check_no_reboot(struct fleet *f, const struct roster *ignored, struct err *e);
/* Releases the rollout lock of a machine that is being removed, and each reboot lock whose ticket
 * names a user of that machine. Returns 0, ERR_UNAVAILABLE if a lock has changed meanwhile, or
 * ERR_NOT_FOUND if another machine has taken the name. */
int locks_release_machine(struct fleet *f, const struct machine *m, struct err *e);

#endif
