/*
 * pki_crl: what has been revoked, signed by its issuer. RFC 5280 5.
 *
 * Kept: revoked/SERIAL (JSON), crl/of/ISSUER-ID (DER), crl/state (number, next update). A
 * revocation only leaves a mark, crl/waiting/SERIAL. No list is handed out while there are marks:
 * it is built first, once for all of them. Building takes away just the marks it has seen and reads
 * none on record, so it and revocations never make each other run again; two that build meet in
 * crl/state.
 *
 * With delta CRLs (5.2.4) the mark is crl/since/SERIAL, and nothing is built for a reader. A delta,
 * crl/delta/ISSUER-ID, lists the marked revocations. A complete CRL takes the marks away, and comes
 * with an empty delta of the same number.
 */
#ifndef VAULT_ENGINE_PKI_PKI_CRL_H
#define VAULT_ENGINE_PKI_PKI_CRL_H

#include "vault/engine/pki/pki_issuer.h"

struct pki_revoked {
    struct slice serial; /* bytes */
    int64_t revoked_s;
    struct slice extensions; /* DER of each Extension, one after the other */
};
struct pki_crl {
    struct slice issuer, aki;
    int64_t this_s, next_s, number;
    const struct pki_revoked *entries;
    size_t n;
    bool delta;
    int64_t base_number;          /* of a delta: the complete CRL that it adds to */
    struct slice_list delta_urls; /* of a complete CRL: where its deltas are */
    struct slice extensions;      /* further ones, as of an entry */
};
#define PKI_CRL_LABEL      "X509 CRL"
#define PKI_EXT_CRL_NUMBER "2.5.29.20"
#define PKI_EXT_DELTA_BASE "2.5.29.27"
/* DER in the arena; codes as x509_cert_build. Pure. */
int pki_crl_build(struct arena *a, const struct pki_crl *c, const struct x509_signer *s,
                  struct slice *ret);

/* Builds the CRLs of all issuers that may sign them. If one would exceed max_crl_entries, none is
 * built and the response gets a warning, so that the limit holds up no other change. */
int pki_crl_rebuild_all(struct request *rq);
/* The same if revocations wait: before an issuer changes. */
int pki_crl_catch_up(struct request *rq);
/* The same, and also when auto_rebuild is on and the end is near: once a minute. */
int pki_crl_tick(struct request *rq);
/* The certificate of that key ("aa-bb") is revoked. Leaves the mark that config/crl asks for. */
int pki_crl_outdate(const struct view *v, struct slice key);

/* Stores the last CRL that another server has built for the issuer, unless der is empty. The lists
 * that are built from now on have numbers above number. */
int pki_crl_import(struct request *rq, struct slice issuer_id, struct slice der, int64_t number);

struct pki_crl_form {
    bool delta;
    bool pem; /* with its final newline; otherwise DER */
};
/* An issuer's CRL, good until the request ends. For requests that write nothing: it may commit a
 * transaction of its own. 0, -ENOENT, as place_long, or what building returned. */
int pki_crl_get(struct request *rq, struct slice issuer_id, struct pki_crl_form form,
                struct slice *ret);

extern const struct route pki_crl_routes[];
/* sign-revocation-list and resign-crls, which store nothing. */
extern const struct route pki_crl_sign_routes[];

#endif
