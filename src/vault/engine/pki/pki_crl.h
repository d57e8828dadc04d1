/*
 * pki_crl: what has been revoked, signed by its issuer. RFC 5280 5.
 *
 * Kept: revoked/SERIAL (JSON), crl/of/ISSUER-ID (DER), crl/state (number, next update). Building
 * reads crl/state on record, so that two revocations at one time cannot both build without seeing
 * each other.
 */
#ifndef VAULT_ENGINE_PKI_PKI_CRL_H
#define VAULT_ENGINE_PKI_PKI_CRL_H

#include "vault/engine/pki/pki_issuer.h"

struct pki_revoked {
    struct slice serial; /* bytes */
    int64_t revoked_s;
};
struct pki_crl {
    struct slice issuer, aki;
    int64_t this_s, next_s, number;
    const struct pki_revoked *entries;
    size_t n;
};
/* DER in the arena; codes as pki_cert_build. Pure. */
int pki_crl_build(struct arena *a, const struct pki_crl *c, const struct pki_signer *s,
                  struct slice *ret);

/* Builds the CRLs of all issuers that may sign them. */
int pki_crl_rebuild_all(struct request *rq);
/* The same when auto_rebuild is on and the end is near: once a minute. */
int pki_crl_tick(struct request *rq);
/* An issuer's CRL. 0 or -ENOENT. */
int pki_crl_get(const struct view *v, struct slice issuer_id, struct slice *ret_der);

extern const struct route pki_crl_routes[];

#endif
