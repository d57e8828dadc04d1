/*
 * pki_crl: what has been revoked, signed by its issuer. RFC 5280 5.
 *
 * Kept: revoked/SERIAL (JSON), crl/of/ISSUER-ID (DER), crl/state (number, next update). A
 * revocation only leaves a mark, crl/waiting/SERIAL. No list is handed out while there are marks:
 * it is built first, once for all of them. Building takes away just the marks it has seen and reads
 * none on record, so it and revocations never make each other run again; two that build meet in
 * crl/state.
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
/* DER in the arena; codes as x509_cert_build. Pure. */
int pki_crl_build(struct arena *a, const struct pki_crl *c, const struct x509_signer *s,
                  struct slice *ret);

/* Builds the CRLs of all issuers that may sign them. */
int pki_crl_rebuild_all(struct request *rq);
/* The same if revocations wait: before an issuer changes, or it or its key goes. */
int pki_crl_catch_up(struct request *rq);
/* The same, and also when auto_rebuild is on and the end is near: once a minute. */
int pki_crl_tick(struct request *rq);
/* The certificate of that key ("aa-bb") is revoked: every CRL from now on has to tell. */
int pki_crl_outdate(const struct view *v, struct slice key);
/* An issuer's CRL as DER or PEM, good until the request ends. For requests that write nothing: it
 * may commit a transaction of its own. 0, -ENOENT, as place_long, or what building returned. */
int pki_crl_get(struct request *rq, struct slice issuer_id, bool pem, struct slice *ret);

extern const struct route pki_crl_routes[];

#endif
