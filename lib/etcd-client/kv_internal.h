/* What kv.c asks of each of etcd's two APIs. kv.h says what the operations do. */
#ifndef CLIENT_KV_INTERNAL_H
#define CLIENT_KV_INTERNAL_H

#include "etcd-client/key_entry.h"
#include "etcd-client/kv.h"

struct kv_ops {
    int (*open)(const struct client_conf *conf, void **ret, struct err *e);
    void (*close)(void *client);
    int (*get)(void *client, struct slice key, struct key_entry **ret, struct err *e);
    int (*list)(void *client, struct slice directory, struct key_tree *ret, struct err *e);
    int (*ttl)(void *client, struct slice key, int64_t *ret_ttl_s, struct err *e);
    int (*put)(void *client, const struct kv_write *w, int64_t *ret_revision, struct err *e);
    int (*refresh)(void *client, const struct key_entry *entry, int64_t ttl_s, struct err *e);
    int (*remove)(void *client, struct slice key, int64_t when, struct err *e);
    int (*remove_directory)(void *client, struct slice directory, struct err *e);
};

extern const struct kv_ops kv_v3_ops, kv_v2_ops;
int kv_v2_expire_directory(void *client, struct slice directory, int64_t ttl_s, struct err *e);

#endif
