/*
 * pki: the certificate authority: roots, intermediates, roles, certificates, revocation. The row
 * for core's table; the parts are pki_*.c.
 *
 * OpenSSL parses all input and does the cryptography. crypto/der.h writes the output, which the
 * tests compare with that of OpenSSL's encoders. Issuing and revoking write only keys of their own,
 * so any number of them share a commit. docs/formats/vault-pki.md has what is stored.
 */
#ifndef VAULT_ENGINE_PKI_PKI_H
#define VAULT_ENGINE_PKI_PKI_H

#include "vault/core/engine.h"

extern const struct engine pki_engine;

#endif
