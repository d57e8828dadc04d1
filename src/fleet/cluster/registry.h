/*
 * registry: the fleet's keys in etcd (docs/formats/fleet.md), which only servers may use.
 *
 * All reads are linearizable. The functions return 0, a code of kv.h, or ERR_MALFORMED. A write is
 * conditional on the revision that was read, and fails with ERR_UNAVAILABLE if another came first,
 * so that the caller's next attempt reads again.
 */
#ifndef FLEET_REGISTRY_H
#define FLEET_REGISTRY_H

#include "fleet/core/quorum.h"
#include "fleet/core/token.h"
#include "fleet/fleet.h"

#define REGISTRY_PREFIX "/stead/fleet/"

/* Replaces f->roster and the machine's copy of it by what etcd has. ret_members may be NULL.
 * ERR_CONFIG means that etcd holds no fleet, or another. */
int registry_refresh(struct fleet *f, struct members *ret_members, struct err *e);
/* Reads only the settings, and leaves f->roster as it is. */
int registry_get_settings(struct fleet *f, struct settings *ret, struct err *e);
/* Reads one machine. ERR_NOT_FOUND means that there is none of that name. */
int registry_get_machine(struct fleet *f, const char *name, struct machine *ret, struct err *e);
/* Returns ERR_NOT_FOUND if a machine with another key has m's name now. A removal asks this before
 * each request that deletes something by that name, because another server may have completed it.
 */
int registry_check_not_replaced(struct fleet *f, const struct machine *m, struct err *e);
/* Returns ERR_USER_NOT_FOUND if m has been removed, or its removal has begun. */
int registry_check_member(struct fleet *f, const struct machine *m, struct err *e);

/* With a revision of 0, these create the key. They store the new revision. */
int registry_put_settings(struct fleet *f, struct settings *s, struct err *e);
int registry_put_machine(struct fleet *f, struct machine *m, struct err *e);
/* Writes the settings and this server's record from its copies, where etcd lacks them, and prints
 * that. If all servers' records are gone, it writes every machine's. A server that was removed has
 * no user with which it could do so. */
int registry_restore(struct fleet *f, struct err *e);
/* Writes m only if the machine `other` too is still as it was read. */
int registry_put_machine_if(struct fleet *f, struct machine *m, const struct machine *other,
                            struct err *e);
/* Writes m only if no machine has been written since registry_refresh. */
int registry_put_machine_alone(struct fleet *f, struct machine *m, struct err *e);
/* Creates m only if no machine has been added since registry_refresh, so that what was checked
 * against f->roster still holds when another server admits one at the same time. */
int registry_add_machine(struct fleet *f, struct machine *m, struct err *e);
/* Writes m with a TPM that is new to it. ERR_IN_USE means that another machine has that TPM. */
int registry_bind_tpm(struct fleet *f, struct machine *m, struct err *e);
int registry_delete_machine(struct fleet *f, const struct machine *m, struct err *e);
/* Deletes m's subnet, names and backend servers (rights/ownership.h), but no reservation, and
 * releases its locks (update/locks.h). Call it after m has lost its users, and before its record is
 * deleted: without the record it does nothing. */
int registry_release_keys(struct fleet *f, const struct machine *m, struct err *e);

/* Writes the text of a policy together with the settings that name it. */
int registry_put_policy(struct fleet *f, struct settings *s, const char *text, struct err *e);
int registry_get_policy(struct fleet *f, const char **ret, struct err *e);

/* Makes a token that admits machines in that role for ttl_s seconds. Only its hash is stored.
 * With a ttl_s of 0 it has no secret, and nothing is stored. */
int registry_new_token(struct fleet *f, enum role role, int64_t ttl_s, struct token *ret,
                       struct err *e);
/* Gives the role for which a token's secret is valid now, or returns ERR_PERMISSION_DENIED. */
int registry_check_token(struct fleet *f, const char *secret, enum role *ret, struct err *e);
int registry_revoke_tokens(struct fleet *f, struct err *e);

#endif
