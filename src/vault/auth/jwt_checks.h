/*
 * jwt_checks: the jwt method's checks of a token's times and audience, with upstream's defaults and
 * messages, and how it finds a claim. Pure: the time is an argument.
 */
#ifndef VAULT_AUTH_JWT_CHECKS_H
#define VAULT_AUTH_JWT_CHECKS_H

#include "base/err.h"
#include "wire/json/json.h"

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
