/* adopt: initializes an empty store for key shares that exist already, as an import does. */
#ifndef VAULT_SEAL_ADOPT_H
#define VAULT_SEAL_ADOPT_H

#include "vault/core/request.h"
#include "vault/seal/shares.h"

/* Writes a new root key and key ring in the request's transaction, so that the shares which
 * combine to key unseal them, and opens the barrier. Nothing else of an unseal happens: no audit
 * device is opened and no lease ends. -EINVAL if the two counts are not valid. */
int seal_adopt(struct request *rq, const uint8_t key[SEAL_KEY_BYTES], unsigned shares,
               unsigned threshold, struct err *e);

#endif
