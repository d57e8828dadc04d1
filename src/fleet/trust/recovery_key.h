/*
 * recovery_key: the copies in vault of the keys that open encrypted data partitions without a TPM.
 *
 * Each is stored once, under its machine's name and volume. A server's login may add and list them,
 * but can neither read, change nor delete one. They outlast their machines, as the disks do.
 */
#ifndef FLEET_RECOVERY_KEY_H
#define FLEET_RECOVERY_KEY_H

#include "fleet/disk/key.h"
#include "fleet/fleet.h"

#define RECOVERY_KEY_ROUTE "/v1/recovery-key"

/* Gives this machine's key. Returns 0, -ENOENT if its disk is plain, or another failure to read. */
int recovery_key_read(struct fleet *f, const char **ret, struct err *e);
/* Tells the operator of an encrypted server to keep its key. */
void recovery_key_advise(const struct fleet *f);

/* Makes sure, at most once a day, that vault has this member's key. The outcome goes only into
 * the report, so that servers of release 0.3 do not make the agent's rounds fail. */
void recovery_key_deposit_if_due(struct fleet *f);
/* Stores this member's next key in vault, and has the servers accept the volume that it will have
 * with that key. Returns 0 only if both are done. */
int recovery_key_announce(struct fleet *f, const struct disk_key *current,
                          const struct disk_key *next, struct err *e);
/* On an encrypted machine, adds "recovery_key_deposited" and "recovery_key_problem" to the
 * report. */
void recovery_key_report(struct fleet *f, struct json *report);

/* Serves m's request, which has a "volume" and perhaps its "key", and responds with "deposited".
 * With "replaces", the digest that gives the current volume, the volume is m's next one, and the
 * response has "announced". Returns 0, ERR_USAGE, ERR_LIMIT, ERR_CONFIG, or a failure of vault or
 * etcd. */
int recovery_key_serve(struct fleet *f, const struct machine *m, const struct json *body,
                       struct json **ret, struct err *e);
/* Gives an object with the key of each volume that a machine of that name has had. It needs an
 * operator's token in f, and returns what vault_call does. */
int recovery_key_fetch(struct fleet *f, const char *name, struct json **ret, struct err *e);

#endif
