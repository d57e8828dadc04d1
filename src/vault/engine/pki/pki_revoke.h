/*
 * pki_revoke: certificates that are good no more.
 */
#ifndef VAULT_ENGINE_PKI_PKI_REVOKE_H
#define VAULT_ENGINE_PKI_PKI_REVOKE_H

#include "vault/engine/pki/pki_issuer.h"

/* The engine's revoke: the end of a certificate's lease. */
int pki_lease_revoke(struct request *rq, const struct json *internal, struct err *e);

/* Revokes a certificate of this mount that is no issuer, and responds as the route "revoke" does.
 * Returns 0, REQ_FAILED or an error. */
int pki_revoke(struct request *rq, struct slice der);

/* A stored certificate by its key ("aa-bb"): 0 or -ENOENT. */
int pki_cert_get(const struct view *v, struct slice key, struct slice *ret_der);
/* Stores a certificate under its key, unless one is there. */
int pki_cert_keep(struct request *rq, struct slice key, struct slice der);
/* Stores a revocation that another server has made, and its certificate. issuer_id may be empty.
 * The caller calls pki_issuers_changed after the last one, which finds the issuers. */
int pki_revocation_import(struct request *rq, struct slice key, struct slice der,
                          uint64_t revoked_ns, struct slice issuer_id);
/* What is stored of a revocation: revocation_time, revocation_ns, issuer_id, not_after.
 * 0 or -ENOENT. */
int pki_revoked_get(const struct view *v, struct slice key, struct json **ret);
/* The issuer whose key signed it, or NULL. */
int pki_issuer_of(struct request *rq, X509 *cert, const struct pki_issuer **ret);
/* After issuers were added or removed, or got their key: gives each revocation whose issuer is gone
 * to one that has signed its certificate, and builds the CRLs. As pki_crl_rebuild_all. */
int pki_issuers_changed(struct request *rq);

extern const struct route pki_revoke_routes[];

#endif
