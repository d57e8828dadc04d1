/* priority: which requests may use the storage's reserve. */
#ifndef VAULT_SERVER_PRIORITY_H
#define VAULT_SERVER_PRIORITY_H

#include "vault/core/request.h"
#include "vault/store/reserve.h"

/* The priority of the writes of a request that has been routed and authorized. */
enum write_priority request_priority(const struct request *rq);
/* The priority at the commit, once the handler has run with the given one. It is lower for a
 * wrapped response, and for a fleet's machine or pod that has written too much. Each call counts
 * toward that limit. auth is the response's token before wrapping, or NULL. */
enum write_priority response_priority(const struct request *rq, enum write_priority priority,
                                      const struct auth *auth);

#endif
