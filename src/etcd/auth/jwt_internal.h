/* Shared by jwt*.c: signatures, RFC 7518 section 3 and RFC 8037. */
#ifndef ETCD_AUTH_JWT_INTERNAL_H
#define ETCD_AUTH_JWT_INTERNAL_H

#include "etcd/auth/jwt.h"

#define JWT_SIGNATURE_MAX 2048 /* of RSA with 16384 bits, OpenSSL's largest */

const char *jwt_keys_alg(const struct jwt_keys *k); /* "RS256" */
/* Its length, ERR_VERIFY_ONLY or ERR_INTERNAL. */
int jwt_keys_sign(const struct jwt_keys *k, struct slice text, uint8_t out[JWT_SIGNATURE_MAX]);
bool jwt_keys_verify(const struct jwt_keys *k, struct slice text, struct slice signature);

#endif
