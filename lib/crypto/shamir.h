/*
 * shamir: a secret in shares, any few of which give it back (Shamir, 1979), over GF(256) with the
 * polynomial of AES. A share is the y values, then one byte x: secret length + 1 bytes, as Vault
 * has them.
 *
 * Constant time in the secret: field arithmetic without tables.
 */
#ifndef CRYPTO_SHAMIR_H
#define CRYPTO_SHAMIR_H

#include "base/slice.h"

/* parts shares (2..255) of secret.n + 1 bytes each to shares[i]; threshold 2..parts. x are
 * different and not 0. random fills p with n bytes nobody can guess: crypto_random. 0 or -EINVAL.
 */
int shamir_split(struct slice secret, unsigned parts, unsigned threshold,
                 void (*random)(void *p, size_t n), uint8_t *const *shares);
/* n shares of one length (2..255); out: length - 1 bytes. Too few or wrong shares give another
 * secret: only what it opens can tell. 0, or -EINVAL (lengths, too few, x twice or 0). */
int shamir_combine(const struct slice *shares, unsigned n, uint8_t *out);

#endif
