/*
 * key_entry: the entries of a key_tree, made from the responses of etcd's two APIs. It is pure.
 * The caller frees each entry, or gives it to a tree.
 */
#ifndef CLIENT_KEY_ENTRY_H
#define CLIENT_KEY_ENTRY_H

#include "etcd-client/key_tree.h"
#include "rpc.pb-c.h"
#include "wire/json/json.h"

struct key_entry *key_entry_from_v3(const Mvccpb__KeyValue *kv);
struct key_entry *key_entry_from_v2(const struct json *node);

/* Puts the keys of a v2 node, and of all nodes below it, into the tree if they begin with prefix.
 * node may be NULL. */
void key_tree_add_v2(struct key_tree *t, const struct json *node, struct slice prefix);

#endif
