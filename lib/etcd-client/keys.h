/*
 * keys: a copy of some of a store's keys, in their order. Pure; used by etcd-client/follow.h.
 *
 * Lookups take log n steps, changes also move the pointers behind: 10,000 keys are 80 kB of them.
 */
#ifndef CLIENT_KEYS_H
#define CLIENT_KEYS_H

#include "base/slice.h"
#include "base/util.h"

struct keys_item {
    int64_t create_revision, mod_revision;
    size_t key_len, value_len;
    uint8_t bytes[]; /* the key, then the value */
};
struct keys {
    struct keys_item **items;
    size_t n, cap;
};

static inline struct slice keys_key(const struct keys_item *i)
{
    return slice_of(i->bytes, i->key_len);
}
static inline struct slice keys_value(const struct keys_item *i)
{
    return slice_of(i->bytes + i->key_len, i->value_len);
}

void keys_deinit(struct keys *k); /* a zeroed one is empty and good */
/* The first item whose key is not before this one; k->n when there is none. */
size_t keys_seek(const struct keys *k, struct slice key);
/* The item, or NULL. */
const struct keys_item *keys_get(const struct keys *k, struct slice key);
/* Puts a key over what stood there. Whether that is anything new: another value or revision. */
bool keys_put(struct keys *k, struct slice key, struct slice value, int64_t create_revision,
              int64_t mod_revision);
/* Whether it was there. */
bool keys_remove(struct keys *k, struct slice key);

/* Makes k what next is, which is empty afterwards, and tells of each key that differs. */
void keys_replace(struct keys *k, struct keys *next, void (*changed)(void *ctx, struct slice key),
                  void *ctx);

#endif
