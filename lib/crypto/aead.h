/*
 * aead: authenticated encryption over OpenSSL. A key object may be used by many threads at once.
 */
#ifndef CRYPTO_AEAD_H
#define CRYPTO_AEAD_H

#include "base/slice.h"

#define AEAD_NONCE_BYTES 12
#define AEAD_TAG_BYTES   16

enum aead_kind { AEAD_AES_128_GCM, AEAD_AES_256_GCM, AEAD_CHACHA20_POLY1305 };

struct aead;
/* key: 16 or 32 bytes as the kind needs (asserted). NULL when the kind is not available. The key
 * schedule is zeroed at free. */
struct aead *aead_new(enum aead_kind kind, struct slice key);
void aead_free(struct aead *a);
/* out: plain.n + AEAD_TAG_BYTES bytes, ciphertext then tag. A nonce must never come twice under one
 * key. 0 or -EIO. */
int aead_seal(struct aead *a, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice ad,
              struct slice plain, uint8_t *out);
/* out: sealed.n - AEAD_TAG_BYTES bytes; zeroed when it does not verify. 0, or -EBADMSG. */
int aead_open(struct aead *a, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice ad,
              struct slice sealed, uint8_t *out);

#endif
