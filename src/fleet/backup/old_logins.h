/*
 * old_logins: ends the logins of people that a backup has, since any may have been revoked later.
 *
 * Their records are only marked as ended, and the agent's rounds delete them. Both functions may be
 * repeated, and return 0 or a failure of etcd or Kubernetes.
 */
#ifndef FLEET_OLD_LOGINS_H
#define FLEET_OLD_LOGINS_H

#include "fleet/fleet.h"

/* Marks all logins, deletes their users in etcd, and prints how to revoke their tokens. */
int old_logins_end(struct fleet *f, struct err *e);
/* Revokes the rights of the marked logins in Kubernetes, whose API server starts later. */
int old_logins_unbind(struct fleet *f, struct err *e);

#endif
