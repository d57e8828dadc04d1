/*
 * transit_store: a mount's keys where they lie, and the few steps all handlers share.
 *
 * "policy/NAME" is the key (docs/formats/transit.md), "rotate/NAME" marks those that rotate by
 * themselves, so that the tick need not look at all of them; "config/keys", "config/cache" and
 * "import/wrapping-key" are the mount's own.
 *
 * The size in "config/cache" has no effect, because memo keeps the decoded keys. The wrapping key
 * is RSA-4096, made on first use and stored as {"key": PKCS#8 in base64}.
 */
#ifndef VAULT_ENGINE_TRANSIT_TRANSIT_STORE_H
#define VAULT_ENGINE_TRANSIT_TRANSIT_STORE_H

#include "vault/core/request.h"
#include "vault/engine/transit/transit_key.h"

/* The decoded key, alive until the request ends. 0, -ENOENT, or negative. */
int transit_get(struct request *rq, struct slice name, const struct transit_key **ret);
/* The key the path names ("name"); missing is what to answer when there is none. */
int transit_get_or_fail(struct request *rq, const char *missing, const struct transit_key **ret);
/* The same as a tree of this request's own, to be changed and put back. */
int transit_tree_get(struct request *rq, struct slice name, struct json **ret);
int transit_tree_put(struct request *rq, const struct json *tree);
int transit_delete(struct request *rq, struct slice name);
/* Stores the key that clients wrap their keys with: RSA of 4096 bits, as PKCS#8 in base64. */
int transit_wrapping_put(struct request *rq, struct slice base64);
/* A new key with its first version. */
int transit_create(struct request *rq, const struct transit_spec *spec);
/* One more version of a stored key. Refused for imported keys that must not be rotated here. */
int transit_rotate(struct request *rq, struct json *tree);

/* The key as clients see it; context: of a derived ed25519 key, or empty. */
int transit_info(struct request *rq, const struct transit_key *k, struct slice context);
/* The same of the key as this request has just written it. */
int transit_info_of(struct request *rq, const struct json *tree);

/* The answer to a failure of the pure functions. */
int transit_fail(struct request *rq, int r, const struct err *e);
/* A field in base64; absent is empty. */
int transit_field_base64(struct request *rq, const char *field, struct slice *ret);

/* "GET/POST config/keys", "cache-config". */
int transit_upsert_disabled(struct request *rq, bool *ret);

#endif
