/*
 * pki_tidy: what has expired long ago is taken out of the store, in steps of a bounded number, each
 * a transaction: the first in the request, the rest once a minute.
 */
#ifndef VAULT_ENGINE_PKI_PKI_TIDY_H
#define VAULT_ENGINE_PKI_PKI_TIDY_H

#include "vault/core/engine.h"

#define PKI_TIDY_STEP 5000  /* certificates looked at in the request: a tenth of a second's work */
#define PKI_TIDY_TICK 50000 /* and in each of the steps after it: a second's, 30 MiB */

int pki_tidy_tick(struct request *rq);

extern const struct route pki_tidy_routes[];

#endif
