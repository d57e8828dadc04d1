/*
 * pki_verify: whether verifiers will accept a certificate. It is checked against the path from its
 * issuer up to a root, or as far as the mount has that path.
 */
#ifndef VAULT_ENGINE_PKI_PKI_VERIFY_H
#define VAULT_ENGINE_PKI_PKI_VERIFY_H

#include "vault/engine/pki/pki_issuer.h"

/* Checks what the issuer has just signed; der is the encoding of cert. A name that the constraints
 * of the path forbid (RFC 5280 4.2.1.10) gives REQ_FAILED. Any other objection of OpenSSL's
 * verifier gives a warning and 0. An ordinary leaf below ordinary CAs is not even parsed. */
int pki_verify_signed(struct request *rq, const struct pki_issuer *issuer,
                      const struct x509_cert *cert, struct slice der);
/* Warns of an imported issuer that verifiers reject, or that has a key but may not sign CRLs. */
int pki_verify_imported(struct request *rq, struct slice issuer_id);
/* The largest max_path_length that a CA below the issuer can use (4.2.1.9): INT_MAX for no limit,
 * and a negative number if no CA may follow. */
int pki_path_len_left(struct request *rq, const struct pki_issuer *issuer, int *ret);

#endif
