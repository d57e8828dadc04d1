/*
 * pki_ocsp: whether one certificate is good, asked for and answered by RFC 6960.
 */
#ifndef VAULT_ENGINE_PKI_PKI_OCSP_H
#define VAULT_ENGINE_PKI_PKI_OCSP_H

#include <openssl/ocsp.h>

#include "vault/core/engine.h"

#define PKI_OCSP_REQUEST_MAX 2048 /* one certificate id and a nonce; upstream's bound */

/* A request's only id, or NULL for what is none or asks for several. *ret owns the memory. */
OCSP_CERTID *pki_ocsp_read(struct slice der, OCSP_REQUEST **ret);

extern const struct route pki_ocsp_routes[];

#endif
