#include "etcd-client/key_entry.h"

#include "base/rfc3339.h"
#include "wire/pb/pb.h"

struct key_entry *key_entry_from_v3(const Mvccpb__KeyValue *kv)
{
    struct key_entry *entry = key_entry_new(pb_slice(kv->key), pb_slice(kv->value));

    entry->create_revision = kv->create_revision;
    entry->mod_revision = kv->mod_revision;
    entry->lease = kv->lease;
    return entry;
}

struct key_entry *key_entry_from_v2(const struct json *node)
{
    struct key_entry *entry = key_entry_new(json_get_str(node, "key"), json_get_str(node, "value"));

    entry->create_revision = json_get_i64(node, "createdIndex", 0);
    entry->mod_revision = json_get_i64(node, "modifiedIndex", 0);
    if (rfc3339_read_seconds(json_get_str(node, "expiration"), &entry->expires_s) < 0)
        entry->expires_s = 0;
    return entry;
}

/* The recursion is no deeper than JSON_DEPTH_MAX. */
void key_tree_add_v2(struct key_tree *t, const struct json *node, struct slice prefix)
{
    if (slice_starts(json_get_str(node, "key"), prefix) && !json_get_bool(node, "dir", false))
        free(key_tree_put(t, key_entry_from_v2(node)));
    json_each (child, json_get(node, "nodes"))
        key_tree_add_v2(t, child, prefix);
}
