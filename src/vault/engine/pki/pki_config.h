/*
 * pki_config: what is set for a whole mount: defaults, CRLs, tidying by itself.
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

struct pki_crl_config {
    bool disable, ocsp_disable, auto_rebuild, enable_delta;
    int64_t expiry_s, grace_s, delta_interval_s;
    int64_t ocsp_expiry_s; /* 0: a response names no next update */
    int64_t max_entries;   /* -1: no limit */
};
int pki_crl_config_get(const struct view *v, struct pki_crl_config *ret);

/* One object of settings: an empty one when nothing was set. */
int pki_config_get(const struct view *v, const char *key, const struct json **ret);
/* Responds with it, and with the fields' defaults for what it lacks. */
int pki_config_answer(struct request *rq, const char *key, const struct field *fields);
/* Gives a copy of it with the fields that the request has. Nothing is stored yet. */
int pki_config_merge(struct request *rq, const char *key, const struct field *fields,
                     struct json **ret);
/* Stores it, and responds with it. */
int pki_config_put(struct request *rq, const char *key, const struct field *fields,
                   const struct json *o);

extern const struct route pki_config_routes[];

#endif
