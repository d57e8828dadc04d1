/* adopt: the seal without a server, for an import and an export. */
#ifndef VAULT_SEAL_ADOPT_H
#define VAULT_SEAL_ADOPT_H

#include "vault/core/request.h"
#include "vault/seal/shares.h"

/* Writes a new root key and key ring in the request's transaction, so that the shares which
 * combine to key unseal them, and opens the barrier. Nothing else of an unseal happens: no audit
 * device is opened and no lease ends. -EINVAL if the two counts are not valid. */
int seal_adopt(struct request *rq, const uint8_t key[SEAL_KEY_BYTES], unsigned shares,
               unsigned threshold, struct err *e);

/* For a command that reads a stopped server's store: gives the numbers of its shares, which are the
 * recovery shares under an auto seal. 0, or a negative code with the cause in e. */
int seal_offline_counts(struct request *rq, unsigned *ret_shares, unsigned *ret_threshold,
                        struct err *e);
/* Opens the barrier if the shares combine to key, through the configured seal if there is one. It
 * writes nothing. 0, or a negative code with the cause in e. */
int seal_offline_open(struct request *rq, const uint8_t key[SEAL_KEY_BYTES], struct err *e);

#endif
