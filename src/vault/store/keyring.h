/*
 * keyring: the keys of all terms, and the sealed form of a value. Pure: keys, nonces and times are
 * arguments. docs/formats/barrier.md.
 *
 * Terms count from 1 without gaps; the newest seals, all open.
 */
#ifndef VAULT_STORE_KEYRING_H
#define VAULT_STORE_KEYRING_H

#include "base/slice.h"
#include "crypto/aead.h"

#define KEYRING_KEY_BYTES 32
/* 11 years of a rotation a day; its text fills a sixth of the locked memory. */
#define KEYRING_TERMS_MAX   4096
#define KEYRING_HEAD_BYTES  5  /* version, number of terms */
#define KEYRING_ENTRY_BYTES 40 /* installed, key */

/* term, version, nonce; then ciphertext and tag */
#define SEALED_HEAD_BYTES (4 + 1 + AEAD_NONCE_BYTES)
#define SEALED_OVERHEAD   (SEALED_HEAD_BYTES + AEAD_TAG_BYTES)

/* One value under one key, bound to its path. out: plain.n + SEALED_OVERHEAD bytes. 0 or -EIO. */
int sealed_make(struct aead *key, uint32_t term, const uint8_t nonce[AEAD_NONCE_BYTES],
                struct slice path, struct slice plain, uint8_t *out);
/* Its term; 0 for what is too short or of another version. */
uint32_t sealed_term(struct slice sealed);
/* out: sealed.n - SEALED_OVERHEAD bytes. 0, or ERR_DATA_DAMAGED: not made with this key for this
 * path, or not as it was made. */
int sealed_open(struct aead *key, struct slice path, struct slice sealed, uint8_t *out);

struct keyring;

/* The ring's text; text has room for KEYRING_HEAD_BYTES + (terms + 1) * KEYRING_ENTRY_BYTES.
 * keyring_start writes one without terms; keyring_grow adds one. Both return the new length;
 * keyring_grow 0 when the ring is full. */
size_t keyring_start(uint8_t *text);
size_t keyring_grow(uint8_t *text, size_t n, uint64_t now_ns, const uint8_t key[KEYRING_KEY_BYTES]);

/* 0, or ERR_DATA_DAMAGED; -EIO when the cipher is missing. */
int keyring_decode(struct slice text, struct keyring **ret);
void keyring_free(struct keyring *k); /* zeroes the keys */
uint32_t keyring_newest(const struct keyring *k);
uint64_t keyring_installed_ns(const struct keyring *k); /* of the newest, wall clock */
/* Derives a secret from that term's key, from which the key cannot be told. Returns 0, -ENOENT for
 * a term that the ring lacks, or -EIO. */
int keyring_cluster_key(const struct keyring *k, uint32_t term, uint8_t ret[KEYRING_KEY_BYTES]);
/* As sealed_make and sealed_open, with the newest key and with that of the value's term. */
int keyring_seal(const struct keyring *k, const uint8_t nonce[AEAD_NONCE_BYTES], struct slice path,
                 struct slice plain, uint8_t *out);
int keyring_open(const struct keyring *k, struct slice path, struct slice sealed, uint8_t *out);

#endif
