/*
 * pki_urls: the URLs that certificates name for their issuer, its CRLs and its OCSP responder. An
 * issuer has its own, or those of config/urls. Both store them under the same names.
 */
#ifndef VAULT_ENGINE_PKI_PKI_URLS_H
#define VAULT_ENGINE_PKI_PKI_URLS_H

#include "vault/engine/pki/pki_issuer.h"

#define PKI_URL_FIELDS                                                                             \
    {"issuing_certificates", F_LIST, NULL, "URLs of the issuing certificate"},                     \
        {"crl_distribution_points", F_LIST, NULL, "URLs of the CRL"},                              \
        {"delta_crl_distribution_points", F_LIST, NULL, "URLs of the delta CRL"},                  \
        {"ocsp_servers", F_LIST, NULL, "URLs of the OCSP server"}

/* Reads the lists of a stored object, as views into it. Returns whether there is any URL. */
bool pki_urls_from_json(struct arena *a, const struct json *o, struct x509_urls *ret);
/* Puts the request's PKI_URL_FIELDS into o. templating allows a URL to begin with a template.
 * Returns 0, or REQ_FAILED for a text that is no URL. */
int pki_urls_set(struct request *rq, bool given_only, bool templating, struct json *o);
void pki_urls_answer(struct request *rq, const struct x509_urls *urls);

/* The URLs in effect for an issuer, or for a root that is being made (i is NULL), with templates
 * filled in. Returns 0, ERR_USAGE and e if a template has no value, or an error of the storage. */
int pki_urls_get(const struct view *v, const struct pki_issuer *i, struct x509_urls *ret,
                 struct err *e);

/* config/urls and config/cluster. */
extern const struct route pki_url_routes[];

#endif
