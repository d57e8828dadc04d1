/*
 * rollout_server: a server's side of a roll-out (rollout.h), which is kept in etcd.
 */
#ifndef FLEET_ROLLOUT_SERVER_H
#define FLEET_ROLLOUT_SERVER_H

#include "fleet/fleet.h"
#include "fleet/update/rollout.h"

/* Decides whether the fleet's policy accepts the key of the roll-out's release, and would still
 * accept the machine after it has booted that release. policy is NULL at first, and keeps the
 * policy for later calls. Returns 0, ERR_PERMISSION_DENIED, or a failure to read the policy. */
int rollout_check_admitted(struct fleet *f, const struct rollout *r, const struct machine *m,
                           struct tpm_policy **policy, struct err *e);
/* Gives and ends turns by f->roster, which has just been read from etcd. Returns 0, ERR_MALFORMED,
 * or a failure of etcd. */
int rollout_step(struct fleet *f, struct err *e);
/* Stops a running roll-out, and gives it. The reason is "" if the operator stops it, which also
 * clears the reason of a roll-out that has stopped before. A roll-out that cannot be read is
 * removed. Returns 0 or a failure of etcd. */
int rollout_stop(struct fleet *f, const char *reason, struct rollout *ret, struct err *e);
/* Stores the progress in the machine's record. Returns 0, ERR_USAGE, ERR_USER_NOT_FOUND, or a
 * failure of etcd. */
int rollout_record(struct fleet *f, const struct machine *m, const struct json *progress,
                   struct err *e);

#endif
