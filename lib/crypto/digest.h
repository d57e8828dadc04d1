/*
 * digest: hashes, HMAC, HKDF by name; comparison in constant time; the kernel's randomness.
 */
#ifndef CRYPTO_DIGEST_H
#define CRYPTO_DIGEST_H

#include "base/slice.h"

#define SHA256_BYTES 32
#define DIGEST_MAX   64

enum digest {
    DIGEST_SHA1,
    DIGEST_SHA2_224,
    DIGEST_SHA2_256,
    DIGEST_SHA2_384,
    DIGEST_SHA2_512,
    DIGEST_SHA3_224,
    DIGEST_SHA3_256,
    DIGEST_SHA3_384,
    DIGEST_SHA3_512,
};
/* "sha2-256", "sha3-512", "sha1" (Vault's names): 0 or -EINVAL. */
int digest_parse(struct slice name, enum digest *ret);
size_t digest_bytes(enum digest d);
/* out: digest_bytes(d). */
void digest_sum(enum digest d, struct slice in, uint8_t *out);
void hmac_sum(enum digest d, struct slice key, struct slice in, uint8_t *out);
void hmac_sha256(struct slice key, struct slice in, uint8_t out[SHA256_BYTES]);
void sha256(struct slice in, uint8_t out[SHA256_BYTES]);
/* RFC 5869 with SHA-256; salt may be empty. n <= 255 * 32. */
void hkdf_sha256(struct slice key, struct slice salt, struct slice info, uint8_t *out, size_t n);

/* Time depends on the lengths only. */
bool crypto_equal(struct slice a, struct slice b);
/* Aborts if the kernel has no randomness to give: never returns predictable bytes. Up to 16 bytes
 * come out of what the thread got ahead (a child made by fork would get the same, so it must not
 * ask); more, so keys, straight from the kernel. */
void crypto_random(void *p, size_t n);

#endif
