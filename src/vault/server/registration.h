/*
 * registration: service_registration "kubernetes". A thread keeps the labels of vault's pod equal
 * to the node's state, so that a Service can select the active node. Nothing waits for it.
 */
#ifndef VAULT_SERVER_REGISTRATION_H
#define VAULT_SERVER_REGISTRATION_H

#include "vault/core/vault.h"

struct registration;
/* The vault and the names, which have passed kube_is_name, are borrowed. Returns 0 or a negated
 * errno. Failures of the API server are logged and retried. */
int registration_start(struct vault *v, const char *namespace, const char *pod,
                       struct registration **ret, struct err *e);
/* Labels the pod as sealed, and frees r, which may be NULL. It takes at most about 3 seconds. */
void registration_stop(struct registration *r);

#endif
