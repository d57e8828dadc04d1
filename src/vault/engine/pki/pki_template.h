/*
 * pki_template: names in a role that are the caller's own: {{identity.entity.name}} and the like,
 * as policies have them.
 */
#ifndef VAULT_ENGINE_PKI_PKI_TEMPLATE_H
#define VAULT_ENGINE_PKI_PKI_TEMPLATE_H

#include "vault/engine/pki/pki_role.h"

/* The role as it is for this caller: a copy with allowed_domains and allowed_uri_sans filled in
 * where the role says that they are templates. Those that have no value for the caller are left
 * out. 0 or negative. */
int pki_role_resolve(struct request *rq, const struct pki_role *role, struct pki_role *ret);

#endif
