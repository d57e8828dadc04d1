/*
 * hash: digests of what streams by, in the words of registries and of appc.
 */
#ifndef RKT_PACK_HASH_H
#define RKT_PACK_HASH_H

#include <openssl/evp.h>

#include "base/slice.h"

#define DIGEST_TEXT_MAX 136 /* the longest: "sha512:", 128 hex digits, NUL */
#define DIGEST_HEX_AT   7   /* where the digits begin, in every kind */

enum hash_kind {
    HASH_SHA256, /* "sha256:HEX": layers, manifests */
    HASH_SHA512, /* "sha512:HEX": the same, where the maker of an image chose it */
    HASH_KEY,    /* "sha512-HEX", the first half of it: image keys */
};
struct hash {
    EVP_MD_CTX *ctx;
    enum hash_kind kind;
};

/* Whether s is a digest as OCI has them: "sha256:" and 64 lower-case hex digits, or "sha512:" and
 * 128. */
bool digest_valid(struct slice s);
/* The kind with which bytes are compared to this digest or key. HASH_SHA256 for NULL and for any
 * other text. */
enum hash_kind hash_kind_of(const char *digest);

void hash_init(struct hash *h, enum hash_kind kind);
void hash_deinit(struct hash *h); /* zeroed ones are fine */
void hash_add(struct hash *h, const void *p, size_t n);
/* The digest of all that was added; nothing may be added after it. */
void hash_text(struct hash *h, char out[static DIGEST_TEXT_MAX]);
/* Of one piece. */
void hash_once(enum hash_kind kind, struct slice in, char out[static DIGEST_TEXT_MAX]);

#endif
