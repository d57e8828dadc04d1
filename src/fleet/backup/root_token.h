/*
 * root_token: a root token of vault, made from the unseal keys for a moment. It is also the only
 * way to have a vault that is unsealed check those keys.
 */
#ifndef FLEET_ROOT_TOKEN_H
#define FLEET_ROOT_TOKEN_H

#include "fleet/fleet.h"

/* Sets f->vault_token. It cancels a `vault operator generate-root` that is under way. Returns 0,
 * ERR_USAGE if the keys are wrong, or vault's failure. */
int root_token_make(struct fleet *f, const struct json *shares, struct err *e);
/* Revokes the token, also that of a command that was interrupted. It is no error if there is none.
 */
int root_token_revoke(struct fleet *f, struct err *e);
/* Returns 0, ERR_USAGE if these are not the keys in force, or a failure. Having unsealed a vault is
 * no proof, because a Raft node that has missed a rekey opens with the old keys. */
int root_token_prove_shares(struct fleet *f, const struct json *shares, struct err *e);

#endif
