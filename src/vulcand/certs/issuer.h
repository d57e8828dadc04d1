/*
 * issuer: certificates from Vault's pki engine, and their copies in a directory, which let vulcand
 * restart while Vault is away. The functions block, and an issuer is for one thread at a time.
 */
#ifndef VULCAND_CERTS_ISSUER_H
#define VULCAND_CERTS_ISSUER_H

#include "vulcand/model/model.h"

/* Each may be NULL or "". */
struct issuer_conf {
    const char *address, *ca_file;
    const char *token_file;               /* It is read before each request. */
    const char *role_id, *secret_id_file; /* for a login with AppRole instead */
    const char *cache_dir;
};

struct issued {
    /* A first line "# PATH REQUEST" that PEM readers skip, the chain, and the private key. */
    struct buf pem;
    int64_t renew_s; /* when two thirds of its time have passed, in seconds since 1970 */
    int64_t expires_s;
};
/* Wipes the key. */
void issued_deinit(struct issued *c);

struct issuer;
/* Sends nothing. Requests fail within a second once gives_up returns true. Returns 0, or what is
 * wrong with conf, whose strings are borrowed. */
int issuer_new(const struct issuer_conf *conf, bool (*gives_up)(void *ctx), void *ctx,
               struct issuer **ret, struct err *e);
void issuer_free(struct issuer *i);

/* Returns the text of the request for a host's certificate, for free(). Two texts are equal if they
 * ask for the same certificate. */
char *issuer_request(const char *host, const struct model_vault *settings);
/* Returns 0 and a certificate that belongs to its key, or a negative code. */
int issuer_issue(struct issuer *i, const char *request, struct issued *ret, struct err *e);

/* These do nothing without a cache_dir, and may be called on any thread. */
int issuer_save(const struct issuer_conf *conf, const char *host, const struct issued *c,
                struct err *e);
/* Returns whether there is a copy that has not expired. If it was issued for another request, its
 * renewal is due. */
bool issuer_load(const struct issuer_conf *conf, const char *host, const char *request,
                 struct issued *ret);
void issuer_forget(const struct issuer_conf *conf, const char *host);

#endif
