/*
 * kube_engine: the secrets engine kubernetes, which issues tokens of service accounts. It may first
 * make the account, a binding and a role, which are deleted with the lease.
 *
 * A mount stores config and roles/NAME with the names of the API, and wal/ (leftover.h).
 */
#ifndef VAULT_ENGINE_KUBERNETES_KUBE_ENGINE_H
#define VAULT_ENGINE_KUBERNETES_KUBE_ENGINE_H

#include "vault/core/engine.h"

#define KUBE_NAMESPACES "allowed_kubernetes_namespaces"
#define KUBE_SELECTOR   "allowed_kubernetes_namespace_selector"

extern const struct engine kubernetes_secrets_engine;

/* Returns kubernetes_host, or else the API server of vault's own pod, or else an empty slice. */
struct slice kube_engine_host(struct request *rq, const struct json *config);
/* Makes a name by the role's name_template. Returns as a handler does. */
int kube_engine_name(struct request *rq, const struct json *role, struct slice *ret);

/* The handler of creds/NAME, and the engine's revoke. */
int kube_creds_issue(struct request *rq);
int kube_creds_revoke(struct request *rq, const struct json *record, struct err *e);

#endif
