/* rules: what operators have set for a state, or for all states below a prefix. */
#ifndef VAULT_ENGINE_TFSTATE_RULES_H
#define VAULT_ENGINE_TFSTATE_RULES_H

#include "vault/core/engine.h"

#define RULES_TTL_DEFAULT_S 86400

/* Gives the rules of the longest path that is the name or a parent of it. *ret is NULL if the state
 * is not protected. Returns 0, or the storage's error. */
int rules_find(struct request *rq, struct slice name, struct json **ret);

extern const struct route rules_routes[];

#endif
