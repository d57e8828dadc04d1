/*
 * transit_key: a named key with its versions.
 *
 * It has two shapes. Stored it is JSON (docs/formats/transit.md): handlers that change a key change
 * that tree and put it back. Decoded it is struct transit_key, immutable, kept by memo and shared
 * by all threads: a version is made ready for work once, by the first who asks for it, for OpenSSL
 * takes half a millisecond to read a pair.
 *
 * Versions count from 1. Those below min_decryption_version are stored but not decoded: nothing may
 * use them, unless the minimum is lowered again. Those below min_available_version are gone.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_KEY_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_KEY_H

#include <pthread.h>

#include "vault/engine/transit/secret_bytes.h"
#include "vault/engine/transit/transit_pkey.h"
#include "vault/engine/transit/transit_text.h"
#include "vault/engine/transit/transit_type.h"
#include "wire/json/json.h"

#define TRANSIT_HMAC_BYTES      32 /* of the HMAC key each version has beside its own */
#define TRANSIT_KEY_ARENA_MAX   (64 * 1024 * 1024) /* a stored key as a tree: some 50000 versions */
#define TRANSIT_AUTO_ROTATE_MIN 3600               /* seconds */

struct transit_version {
    int64_t number;
    uint64_t created_ns;      /* wall clock */
    struct secret_bytes key;  /* AEAD, HMAC: the key; ed25519: seed and public key */
    struct secret_bytes hmac; /* for the hmac endpoint; type hmac: the key itself */
    uint8_t *der;             /* asymmetric: as stored */
    size_t nder;
    bool public_only;   /* imported without its private part */
    char *certificates; /* the chain of set-certificate in PEM, or NULL */
    /* Only of a version that transit_key_version has given: */
    struct aead *aead; /* AEAD, not derived */
    EVP_PKEY *pkey;    /* asymmetric */
    _Atomic bool ready;
};

struct transit_key {
    const struct transit_type *type;
    char *name;
    bool derived, convergent, exportable, allow_plaintext_backup, deletion_allowed;
    bool imported, allow_rotation;
    bool counter_kdf; /* It derives in counter mode, as some keys of older Vaults do. */
    int64_t latest, min_decryption, min_encryption, min_available;
    int64_t auto_rotate_s, key_size;
    uint64_t backup_ns, restore_ns; /* 0: never */
    int64_t backup_version, restore_version;
    struct transit_version *versions; /* min_decryption..latest */
    size_t nversions;
    pthread_mutex_t *readying; /* held while a version is made ready */
};

/* The decoder memo wants (struct memo_kind): ctx is not used. 0, ERR_DATA_DAMAGED, ERR_LIMIT. */
int transit_key_decode(void *ctx, struct slice plain, void **ret);
void transit_key_free(void *key);
/* What it takes once all its versions are ready, about. */
size_t transit_key_bytes(const void *key);
/* Makes the versions first..last ready; whether all are there and whole. */
bool transit_key_ready(const struct transit_key *k, int64_t first, int64_t last);
/* Ready for work. NULL: no such version, it is below min_decryption, or it is damaged. */
const struct transit_version *transit_key_version(const struct transit_key *k, int64_t number);
/* What encrypting, signing and wrapping take: 0 is the latest. what: "encryption", "signing"...
 * 0, or ERR_USAGE. */
int transit_key_choose(const struct transit_key *k, int64_t asked, const char *what,
                       const struct transit_version **ret, struct err *e);

/* Stored shape. */
struct transit_spec {
    const struct transit_type *type;
    struct slice name;
    bool derived, convergent, exportable, allow_plaintext_backup, imported, allow_rotation;
    int64_t auto_rotate_s, key_size;
};
/* A key without versions; json_set and transit_tree_add do the rest. */
struct json *transit_tree_new(struct arena *a, const struct transit_spec *s);
/* Whether type and options go together; the texts are upstream's. 0 or ERR_USAGE. */
int transit_spec_check(const struct transit_spec *s, struct err *e);

/* Material of a new version, in the arena: raw key, or DER of a private or public key. */
struct transit_material {
    struct slice key;
    bool public_only;
};
/* Fresh from the kernel's randomness. 0, -EIO, -ENOMEM. */
int transit_material_make(struct arena *a, const struct transit_type *t, int64_t key_size,
                          struct transit_material *ret);
/* Appends a version; a new HMAC key is drawn. */
void transit_tree_add(struct arena *a, struct json *tree, const struct transit_type *t,
                      const struct transit_material *m, uint64_t now_ns);
/* Whether a key from outside decodes as it will later, with all versions that may be used. */
bool transit_tree_decodes(struct arena *a, const struct json *tree);
/* Drops the versions below min_available_version. */
void transit_tree_trim(struct json *tree);
/* Appends {"number": value} to an answer's list of versions, which lacks that number. */
void transit_versions_add(struct arena *a, struct json *keys, int64_t number, struct json *value);
/* The stored entry of a version, or NULL. */
struct json *transit_tree_version(const struct json *tree, int64_t number);

#endif
