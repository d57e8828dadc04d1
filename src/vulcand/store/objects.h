/*
 * objects: blocking reads and writes of the objects in a store, for the API.
 *
 * Reads go to etcd rather than to the store's copy, so they show every write that has finished.
 * A function returns 0 or a negative code: ERR_NOT_FOUND, ERR_USAGE for an invalid id,
 * ERR_UNAVAILABLE or ERR_DEADLINE if etcd does not respond, and others. e has the reason.
 */
#ifndef VULCAND_STORE_OBJECTS_H
#define VULCAND_STORE_OBJECTS_H

#include "vulcand/store/store.h"

/* One thread's connection to the store, which must outlive it. Creating it sends nothing. */
struct objects;
int objects_new(struct store *store, struct objects **ret, struct err *e);
void objects_free(struct objects *c);

int objects_get(struct objects *c, const struct model_key *key, struct model_object **ret,
                struct err *e);
/* Calls visit for each valid object of key's kind and parent, in the order of their keys. */
int objects_list(struct objects *c, const struct model_key *key,
                 void (*visit)(void *ctx, const struct model_object *o), void *ctx, struct err *e);
/* Creates or replaces an object, which expires after ttl_s seconds unless that is 0. Its parent,
 * and the backend of a frontend, must exist. */
int objects_put(struct objects *c, const struct model_object *o, struct slice parent, int64_t ttl_s,
                struct err *e);
/* Deletes an object with its servers or middlewares. Returns ERR_IN_USE for a backend that a
 * frontend uses. As in the original, deleting what is not there succeeds only with v3 keys. */
int objects_delete(struct objects *c, const struct model_key *key, struct err *e);

#endif
