/*
 * store: what a lock needs of etcd, in either of its APIs. Failures are negative, with the words in
 * e.
 */
#ifndef LOCKSMITH_STORE_H
#define LOCKSMITH_STORE_H

#include "base/arena.h"
#include "etcd-client/client.h"

#define STORE_PREFIX "/coreos.com/updateengine/rebootlock/"

struct store_api {
    int (*open)(const struct client_conf *conf, void **ret, struct err *e);
    void (*close)(void *store);
    /* The value, in the arena (p NULL: it does not fit), and when it was last changed; 0: it is not
     * there. */
    int (*get)(void *store, const char *key, struct arena *a, struct slice *ret,
               int64_t *ret_revision, struct err *e);
    /* Writes the value if the key still has that revision. 0; 1: it has not. */
    int (*swap)(void *store, const char *key, struct slice value, int64_t revision, struct err *e);
    /* Something that ends after ttl_s seconds by the store's clock. Its number is not 0. */
    int (*grant)(void *store, int64_t ttl_s, int64_t *ret_lease, struct err *e);
    /* What cannot be asked counts as there. */
    bool (*has_ended)(void *store, int64_t lease);
};
extern const struct store_api store_v2, store_v3;

#endif
