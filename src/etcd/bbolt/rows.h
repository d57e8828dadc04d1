/*
 * rows: the two buckets of upstream's database that grow with the data: `key`, which holds every
 * version of every key by revision, and `lease`. Pure: pairs of bbolt to plain structs and back.
 * Everything else is in facts.h; docs/formats/bbolt.md has the whole list.
 */
#ifndef ETCD_BBOLT_ROWS_H
#define ETCD_BBOLT_ROWS_H

#include "base/arena.h"
#include "wire/bbolt/reader.h"
#include "etcd/bbolt/writer.h"

/* One version of one key. */
struct row_key {
    int64_t main, sub;
    bool tombstone; /* then only key is set of what follows */
    struct slice key, value;
    int64_t create, version, lease;
};
struct row_lease {
    int64_t id;
    int64_t ttl_s;
    int64_t remaining_s; /* as of the last checkpoint of the lease; 0: full */
};

/* What is wrong with the pair, or NULL. Slices are copies in the arena. An empty key is no fault:
 * upstream's restore marks a raised revision with one. */
const char *row_key_get(const struct bbolt_pair *pair, struct arena *a, struct row_key *ret);
const char *row_lease_get(const struct bbolt_pair *pair, struct arena *a, struct row_lease *ret);

/* Into the open bucket, byte for byte as upstream writes them; scratch is used and left in any
 * state. */
void row_key_put(struct bbolt_writer *w, struct buf *scratch, const struct row_key *row);
void row_lease_put(struct bbolt_writer *w, struct buf *scratch, const struct row_lease *row);

#endif
