/*
 * cost: how much room a request takes in the store. That can be far more than the request's own
 * size: a put may keep a large value, and a delete writes a record for each key. The functions read
 * the store, a few microseconds for each operation, and change nothing.
 */
#ifndef ETCD_COST_H
#define ETCD_COST_H

#include "etcd/store/mvcc.h"
#include "etcd/v2/request.h"
#include "rpc.pb-c.h"

struct cost {
    uint64_t data_bytes;    /* keys and values that it adds, which count towards the quota */
    uint64_t scratch_bytes; /* records of deletions, and the v2 API's history: only on the disk */
    uint64_t value_bytes;   /* the longest value that it brings */
    uint64_t kept_values;   /* how many it copies; writes before it may still make them longer */
};

/* Each adds the request's cost to *io, of a transaction that of its dearer branch. */
void cost_put(struct mvcc *m, const Etcdserverpb__PutRequest *r, struct cost *io);
void cost_delete(struct mvcc *m, const Etcdserverpb__DeleteRangeRequest *r, struct cost *io);
void cost_txn(struct mvcc *m, const Etcdserverpb__TxnRequest *r, struct cost *io);
void cost_v2(struct mvcc *m, const struct v2_request *r, struct cost *io);

#endif
