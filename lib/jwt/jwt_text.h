/*
 * jwt_text: what both halves of jwt_token share.
 */
#ifndef VAULT_TOKEN_JWT_TEXT_H
#define VAULT_TOKEN_JWT_TEXT_H

#include "jwt/jwt.h"

/* base64url without padding, RFC 7515 section 2: 0 or -EINVAL, also for the other alphabet. */
int jwt_base64url(struct arena *a, struct slice text, struct slice *ret);

/* The whole message of a refused token; returns ERR_MALFORMED. */
int jwt_reject(struct err *e, const char *why);

#endif
