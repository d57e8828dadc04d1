/*
 * acme_validations: runs each attempt to validate a challenge on a thread of its own, and stores
 * its outcome in the order.
 *
 * There is no queue. A client polls until its challenge is settled, and each poll starts the
 * attempts that are due and not running. That covers retries, a lack of threads, a restart and a
 * failover alike.
 */
#ifndef VAULT_ENGINE_PKI_ACME_ACME_VALIDATIONS_H
#define VAULT_ENGINE_PKI_ACME_ACME_VALIDATIONS_H

#include "vault/engine/pki/acme/acme_request.h"

/* Each attempt holds a thread and a socket for up to ACME_ATTEMPT_NS. One account cannot take all,
 * and accounts without an external account binding together cannot either. */
#define ACME_VALIDATIONS_MAX         96
#define ACME_UNBOUND_VALIDATIONS_MAX 64
#define ACME_ACCOUNT_VALIDATIONS_MAX 8

/* Once the request has succeeded, starts the due attempts of the order that there is room for.
 * Returns 0 or -ENOMEM. */
int acme_validations_start(const struct acme_request *ar, const struct acme_order *order);

#endif
