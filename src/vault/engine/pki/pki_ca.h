/*
 * pki_ca: root/generate, intermediate/generate, sign-intermediate; what comes from elsewhere.
 */
#ifndef VAULT_ENGINE_PKI_PKI_CA_H
#define VAULT_ENGINE_PKI_PKI_CA_H

#include "vault/core/engine.h"

extern const struct route pki_ca_routes[];
/* set-signed, config/ca, issuers/import. */
extern const struct route pki_import_routes[];

/* root/sign-self-issued. */
extern const struct route pki_self_issued_routes[];

#endif
