/*
 * pki_fetch: certificates, chains and CRLs for everybody to fetch, as JSON, DER or PEM.
 */
#ifndef VAULT_ENGINE_PKI_PKI_FETCH_H
#define VAULT_ENGINE_PKI_PKI_FETCH_H

#include "vault/core/engine.h"

extern const struct route pki_fetch_routes[];

#endif
