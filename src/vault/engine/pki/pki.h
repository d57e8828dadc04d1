/*
 * pki: the certificate authority: roots, intermediates, roles, certificates, revocation. The row
 * for core's table; the parts are pki_*.c. docs/components/vault-pki.md.
 */
#ifndef VAULT_ENGINE_PKI_PKI_H
#define VAULT_ENGINE_PKI_PKI_H

#include "vault/core/engine.h"

extern const struct engine pki_engine;

#endif
