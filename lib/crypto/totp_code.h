/*
 * totp_code: RFC 4226 and RFC 6238: a code out of a secret and the time; and base32 (RFC 4648), as
 * these secrets are written. Pure.
 */
#ifndef CRYPTO_TOTP_CODE_H
#define CRYPTO_TOTP_CODE_H

#include "base/arena.h"
#include "crypto/digest.h"

#define TOTP_DIGITS_MAX 8

/* Leading zeros are kept, a NUL ends it. digits: at most TOTP_DIGITS_MAX (asserted). */
void totp_code(enum digest d, struct slice secret, uint64_t counter, unsigned digits,
               char ret[TOTP_DIGITS_MAX + 1]);

/* "SHA1", "SHA256", "SHA512". 0 or -EINVAL. */
int totp_algorithm(struct slice name, enum digest *ret);
const char *totp_algorithm_name(enum digest d);
/* Whether code is that of now, or of a counter up to skew from it: *ret. The same time for all
 * codes of the right length. */
bool totp_match(enum digest d, struct slice secret, unsigned digits, unsigned skew, uint64_t now,
                struct slice code, uint64_t *ret);

/* Upper or lower case, padded or not. 0, -EINVAL, -ENOMEM. */
int base32_decode(struct arena *a, struct slice text, struct slice *ret);
/* Upper case without padding. */
struct slice base32_encode(struct arena *a, struct slice bytes);

#endif
