/*
 * pki_config: what is set for a whole mount: defaults, URLs, CRL, cluster, tidying by itself.
 */
#ifndef VAULT_ENGINE_PKI_PKI_CONFIG_H
#define VAULT_ENGINE_PKI_PKI_CONFIG_H

#include "vault/engine/pki/pki_issuer.h"

/* The default's id. 0, -ENOENT: none; as memo_get. */
int pki_default_issuer(const struct view *v, struct slice *ret);
int pki_default_key(const struct view *v, struct slice *ret);
/* An empty id: none. */
int pki_default_issuer_set(struct request *rq, struct slice id);
int pki_default_key_set(struct request *rq, struct slice id);
/* A new issuer becomes the default when it is the first, or when that is configured
 * and it can sign. */
int pki_default_issuer_follow(struct request *rq, struct slice id, bool has_key);
int pki_default_key_first(struct request *rq, struct slice id);

/* The issuer's own URLs, or the mount's (i NULL: those), templates filled in. 0, or REQ_FAILED when
 * a template has nothing to be filled with. */
int pki_urls_get(struct request *rq, const struct pki_issuer *i, struct x509_urls *ret);

struct pki_crl_config {
    bool disable, ocsp_disable, auto_rebuild, enable_delta;
    int64_t expiry_s, ocsp_expiry_s, grace_s;
};
int pki_crl_config_get(const struct view *v, struct pki_crl_config *ret);

/* One object of settings: an empty one when nothing was set. */
int pki_config_get(const struct view *v, const char *key, const struct json **ret);
/* Answers it with the schema's defaults for what is not there; writes the fields given, then
 * answers. */
int pki_config_answer(struct request *rq, const char *key, const struct field *fields);
int pki_config_write(struct request *rq, const char *key, const struct field *fields);

extern const struct route pki_config_routes[];

#endif
