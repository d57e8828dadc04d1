/*
 * jwt: signed tokens (RFC 7519, compact form) with upstream's claims: username, revision, exp. Keys
 * and time are arguments.
 *
 * The operator names one method, and a token is checked by that one whatever its header says.
 * Nothing of a token is parsed before its signature is found right.
 */
#ifndef ETCD_AUTH_JWT_H
#define ETCD_AUTH_JWT_H

#include "base/buf.h"
#include "etcd/auth/auth.h"
#include "jwt/jws.h"

#define JWT_BYTES_MAX 16384 /* the longest name, escaped, and the signature of the largest key */

/* The key that the operator gave. */
struct jwt_keys {
    struct jws_key key; /* Its pkey is owned. */
    bool signs;         /* false if only the public key was given */
};

/* What --auth-token says: "simple", or "jwt,sign-method=RS256,pub-key=F,priv-key=F,ttl=10m". */
struct jwt_conf {
    const struct jws_alg *method;     /* NULL: simple tokens */
    char *public_file, *private_file; /* NULL: not given */
    uint64_t ttl_ns;
};
/* 0 or ERR_CONFIG. jwt_conf_deinit follows either. */
int jwt_conf_parse(const char *text, struct jwt_conf *ret, struct err *e);
void jwt_conf_deinit(struct jwt_conf *c);

/* Out of the content of the two files, of which one may be empty: PEM, or for HS256 and its kin the
 * secret itself in the private one. 0 or ERR_CONFIG. */
int jwt_keys_new(const struct jws_alg *m, struct slice public_text, struct slice private_text,
                 struct jwt_keys **ret, struct err *e);
void jwt_keys_free(struct jwt_keys *k);

struct jwt_claims {
    struct auth_who who;
    int64_t expires_s; /* since 1970; INT64_MAX: never */
};
/* Writes the token to out, which is empty. 0, ERR_VERIFY_ONLY, ERR_AUTH_FAILED (the name is not
 * UTF-8), ERR_LIMIT, ERR_INTERNAL. */
int jwt_sign(const struct jwt_keys *k, const struct jwt_claims *claims, struct buf *out);
/* 0 with the name in the arena, or ERR_INVALID_TOKEN. */
int jwt_verify(const struct jwt_keys *k, struct slice token, int64_t now_s, struct arena *a,
               struct jwt_claims *ret);

#endif
