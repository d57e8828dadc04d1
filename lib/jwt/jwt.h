/*
 * jwt_token: JSON Web Tokens taken apart and judged: RFC 7515 (compact form only), 7517, 7518,
 * 7519. Pure: the keys and the time are arguments.
 *
 * Only asymmetric algorithms exist here. "none" and HS* are not in the table, so no key can be
 * mistaken for a shared secret; and each algorithm names the one kind of key it takes.
 */
#ifndef VAULT_TOKEN_JWT_TOKEN_H
#define VAULT_TOKEN_JWT_TOKEN_H

#include "base/err.h"
#include "wire/json/json.h"

#define JWT_TEXT_MAX     (64u * 1024) /* groups of a large directory make tokens of some 20 KiB */
#define JWT_MEMBERS_MAX  500          /* of the header, of the payload; real ones have about 20 */
#define JWT_KEYS_MAX     32           /* of a set, tried for one token; issuers have two to ten */
#define JWT_RSA_BITS_MIN 2048         /* RFC 7518 section 3.3 */
#define JWT_RSA_BITS_MAX 16384        /* beyond it one check takes seconds */

struct jwt {
    struct slice alg, kid;    /* of the header; kid may be empty */
    struct slice signed_part; /* "header.payload" as sent */
    struct slice signature;   /* its bytes */
    const struct json *header, *claims;
};

/* Whether we know it: "RS256" to "RS512", "ES256" to "ES512", "PS256" to "PS512", "EdDSA". */
bool jwt_alg_known(struct slice alg);

/* Takes the text apart; the result lies in the arena and in text. Nothing is checked yet but the
 * form. 0, or ERR_MALFORMED, ERR_LIMIT. */
int jwt_parse(struct arena *a, struct slice text, struct jwt *ret, struct err *e);

/* A public key: "-----BEGIN PUBLIC KEY-----", "RSA PUBLIC KEY" or "CERTIFICATE". 0, or ERR_CONFIG.
 */
int jwt_pem_check(struct slice pem, struct err *e);

/* Whether the signature is of that key: 0; -EBADMSG when not, also when the key is no key for the
 * token's alg. */
int jwt_verify_pem(const struct jwt *t, struct slice pem);
/* The same with a JWK of kty RSA, EC or OKP. */
int jwt_verify_jwk(const struct jwt *t, const struct json *jwk);
/* The same with the keys of a set ({"keys": [...]}): those of the token's kid, or, without a kid
 * in the token, each. -ENOENT: the set has no key of that kid. */
int jwt_verify_set(const struct jwt *t, const struct json *set);

/* Seconds; 0 gives the default, below 0 none. */
struct jwt_leeway {
    int64_t expiration, not_before; /* where a token lacks exp or nbf: default 150 */
    int64_t skew;                   /* of the clocks: default 60 */
};
/* exp, nbf and iat: 0 or ERR_MALFORMED, e saying which. */
int jwt_check_times(const struct json *claims, int64_t now_s, const struct jwt_leeway *l,
                    struct err *e);
/* Whether aud (a string or a list) has one of those bound; with none bound: whether there is no aud
 * at all. 0 or ERR_MALFORMED. */
int jwt_check_audience(const struct json *claims, const struct slice *bound, size_t n,
                       struct err *e);
/* A claim by name, or by JSON pointer (RFC 6901) when the name begins with '/'. NULL: none. */
const struct json *jwt_claim(const struct json *claims, struct slice name);

#endif
