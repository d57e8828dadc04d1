/*
 * capabilities: what a token may do on a path, and why. The handlers of sys/capabilities and its
 * relatives in policy_routes.c.
 */
#ifndef VAULT_SYS_CAPABILITIES_H
#define VAULT_SYS_CAPABILITIES_H

#include "vault/core/request.h"

int capabilities_of_token(struct request *rq);
int capabilities_of_self(struct request *rq);
int capabilities_of_accessor(struct request *rq);
int capabilities_all(struct request *rq);
int capabilities_explain(struct request *rq);

#endif
