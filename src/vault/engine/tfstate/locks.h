/*
 * locks: the lock of a state.
 *
 * Whether a client may write is decided when it asks for the lock, because it has changed nothing
 * by then, and because only the text of a refused lock reaches its user. Clients never renew a
 * lock, so it does not expire.
 */
#ifndef VAULT_ENGINE_TFSTATE_LOCKS_H
#define VAULT_ENGINE_TFSTATE_LOCKS_H

#include "vault/core/engine.h"

/* *ret is NULL if the state is not locked. Returns 0, or the storage's error. */
int lock_load(struct request *rq, struct slice name, struct json **ret);
/* Returns why the caller may not write with this lock ID, or NULL if it may. lock may be NULL. */
const char *lock_write_refusal(struct request *rq, const struct json *lock, struct slice id);

extern const struct route lock_routes[];

#endif
