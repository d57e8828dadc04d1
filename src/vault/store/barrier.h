/*
 * barrier: nothing passes to the store but encrypted.
 *
 * Value: term (4 bytes, big endian), version (1 byte: 2), nonce (12), AES-256-GCM ciphertext, tag
 * (16); additional data is the path, so that a value moved to another path does not open. Terms
 * are keys of the key ring; new values use the newest. docs/formats/barrier.md.
 *
 * The ring lies encrypted under the root key at BARRIER_KEYRING_PATH. While sealed there is no ring
 * and everything answers ERR_SEALED. Keys live in locked memory (crypto/locked.h). Any thread may
 * encrypt and decrypt; open, close and rotate are for one at a time and exclude the others inside.
 */
#ifndef VAULT_STORE_BARRIER_H
#define VAULT_STORE_BARRIER_H

#include "vault/store/store.h"

#define BARRIER_KEY_BYTES    32
#define BARRIER_OVERHEAD     33 /* term, version, nonce, tag */
#define BARRIER_KEYRING_PATH "core/keyring"
#define BARRIER_MARK_PATH    "core/keyring-mark" /* tells the newest ring from older ones */
#define BARRIER_ROOT_PATH    "core/root-key"     /* for the other nodes of a shared log */
#define BARRIER_ROTATE_OPS   3865470566ull       /* encryptions under one key, upstream's bound */

struct barrier;

/* Sealed. NULL when there is no locked memory left. */
struct barrier *barrier_new(void);
void barrier_free(struct barrier *b);

/* Makes a new ring under root_key (32 bytes) in the transaction; the barrier stays sealed. */
int barrier_init(struct barrier *b, struct store_txn *t, struct slice root_key, uint64_t now_ns,
                 struct err *e);
/* Opens the stored ring. 0; ERR_DATA_DAMAGED when the key is wrong, the ring changed or an older
 * one was put back (then nothing changes); -ENOENT: never initialised. Replaces a ring that is
 * open. */
int barrier_open(struct barrier *b, struct store_txn *t, struct slice root_key, struct err *e);
/* Zeroes all keys. Requests under way get ERR_SEALED from here on. */
void barrier_seal(struct barrier *b);
bool barrier_sealed(const struct barrier *b);
/* Copies the root key out (locked memory of the caller's), for rekeying and recovery. */
int barrier_root_key(struct barrier *b, uint8_t ret[BARRIER_KEY_BYTES]);
/* The secret of that term by which the nodes of a cluster know each other. Returns 0, ERR_SEALED,
 * -ENOENT for a term that the ring lacks, or -EIO. */
int barrier_cluster_key(struct barrier *b, uint32_t term, uint8_t ret[BARRIER_KEY_BYTES]);
/* Constant time. */
bool barrier_is_root_key(struct barrier *b, struct slice key);

/* One more term, in the transaction. Takes effect with barrier_reload after the commit. 0,
 * ERR_SEALED, ERR_DATA_DAMAGED, -ENOSPC (KEYRING_TERMS_MAX). */
int barrier_rotate(struct barrier *b, struct store_txn *t, uint64_t now_ns, struct err *e);
/* The ring again under a new root key, in the transaction; then barrier_reload with it. */
int barrier_rekey(struct barrier *b, struct store_txn *t, struct slice new_root_key, struct err *e);
/* t: begun after the commit. Does nothing when a newer ring is open already. */
int barrier_reload(struct barrier *b, struct store_txn *t, struct slice root_key_or_empty,
                   struct err *e);

/* For a node that applies another node's batches, after each that may have changed the ring: opens
 * the stored ring in the place of the open one, even under a new root key. 0, ERR_SEALED, -ENOENT
 * (no ring), ERR_DATA_DAMAGED if the keys that are open do not lead to it. */
int barrier_follow(struct barrier *b, struct store_txn *t, struct err *e);

struct barrier_info {
    uint32_t term;
    uint64_t installed_ns; /* wall clock */
    uint64_t encryptions;  /* under the newest term, since the start or the last count kept */
};
int barrier_info(struct barrier *b, struct barrier_info *ret);
/* n of the encryptions barrier_info told were added to a persisted count. */
void barrier_count_kept(struct barrier *b, uint64_t n);

/* The pure halves, out in the arena. 0, ERR_SEALED, -ENOMEM; decrypt also ERR_DATA_DAMAGED
 * (changed, truncated, moved, or of a term the ring has not). */
int barrier_encrypt(struct barrier *b, struct arena *a, struct slice path, struct slice plain,
                    struct slice *ret);
int barrier_decrypt(struct barrier *b, struct arena *a, struct slice path, struct slice sealed,
                    struct slice *ret);

#endif
