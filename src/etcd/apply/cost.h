/*
 * cost: how much room a request takes in the store. That can be far more than the request's own
 * size: a put may keep a large value, and a delete writes a record for each key. The functions read
 * the store, a few microseconds for each operation, and do not change it.
 */
#ifndef ETCD_COST_H
#define ETCD_COST_H

#include "etcd/store/mvcc.h"
#include "etcd/v2/request.h"
#include "rpc.pb-c.h"

struct cost {
    uint64_t data_bytes;    /* keys and values that it adds, which count towards the quota */
    uint64_t scratch_bytes; /* records of deletions, and the v2 API's history: only on the disk */
    uint64_t growth_bytes;  /* what pending writes may add to the values that it keeps */
};

#define PENDING_VALUE_SLOTS 1024 /* few keys share a slot with one that gets a long value */

/* The longest value that a pending write brings for a key, by the key's hash. It may be too long,
 * but never too short. Requests have rising ids, so a slot from before oldest_id is empty. */
struct pending_values {
    uint64_t oldest_id; /* of the pending requests, including the one that is judged */
    uint64_t id;        /* of the request that is judged */
    struct pending_value {
        uint64_t id, bytes;
    } slots[PENDING_VALUE_SLOTS];
};

/* Each adds the request's cost to *io, of a transaction that of its dearer branch, and notes the
 * request's values in *p. */
void cost_put(struct mvcc *m, struct pending_values *p, const Etcdserverpb__PutRequest *r,
              struct cost *io);
void cost_delete(struct mvcc *m, const Etcdserverpb__DeleteRangeRequest *r, struct cost *io);
void cost_txn(struct mvcc *m, struct pending_values *p, const Etcdserverpb__TxnRequest *r,
              struct cost *io);
void cost_v2(struct mvcc *m, struct pending_values *p, const struct v2_request *r, struct cost *io);

#endif
