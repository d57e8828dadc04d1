/*
 * txn: what a request may ask for, checked before it is proposed. Pure: looks at the request only,
 * so a refused request costs no log entry. What depends on the store's state is checked when the
 * entry is applied.
 */
#ifndef ETCD_TXN_H
#define ETCD_TXN_H

#include "base/err.h"
#include "base/slice.h"
#include "rpc.pb-c.h"

#define TXN_DEPTH_MAX                                                                              \
    32 /* transactions inside each other; --max-txn-ops usually ends it sooner                     \
        */

/* Each returns 0 or the code whose text the client gets. */
int check_range(const Etcdserverpb__RangeRequest *r);
int check_put(const Etcdserverpb__PutRequest *r);
int check_delete_range(const Etcdserverpb__DeleteRangeRequest *r);
/* Counts (max_ops: --max-txn-ops, less what the levels above used), keys, and that no key is put
 * twice or put and deleted on paths that can both be taken. */
int check_txn(const Etcdserverpb__TxnRequest *r, size_t max_ops);

/* Whether the delete takes every key from its first one on: the end "\0". check_txn, as upstream's,
 * takes these for empty, so only they can delete a key before a put of the same transaction. */
bool delete_has_no_end(const Etcdserverpb__DeleteRangeRequest *d);

/* Whether a put that keeps value or lease may come behind such a delete of its key. We refuse that
 * transaction whole when it comes to it; upstream's members stop at it, at each start again. */
bool txn_may_fail_midway(const Etcdserverpb__TxnRequest *r);

/* Whether a range ends before it begins, and whether the transaction has such a one anywhere. */
bool range_is_backward(ProtobufCBinaryData key, ProtobufCBinaryData range_end);
bool txn_has_backward_range(const Etcdserverpb__TxnRequest *r);
/* Whether the reads of both branches, without nested ones, ask for revisions that a store has: 0,
 * ERR_FUTURE_REV or ERR_COMPACTED. */
int txn_check_revisions(const Etcdserverpb__TxnRequest *r, int64_t compacted, int64_t newest);

/* The operations of both branches in one row: i is below n_success + n_failure. */
static inline const Etcdserverpb__RequestOp *txn_op(const Etcdserverpb__TxnRequest *r, size_t i)
{
    return i < r->n_success ? r->success[i] : r->failure[i - r->n_success];
}

/* Only ranges, all of them at the top: answered without a log entry. */
bool txn_is_read_only(const Etcdserverpb__TxnRequest *r);
/* Read-only, and each range asks for a serializable read. True for an empty transaction. */
bool txn_is_serializable(const Etcdserverpb__TxnRequest *r);
/* What applying may add to the database: upstream's estimate (the larger branch; 256 bytes and the
 * sizes for a put). */
uint64_t put_cost(const Etcdserverpb__PutRequest *r);
uint64_t txn_cost(const Etcdserverpb__TxnRequest *r);

#define LEASE_GRANT_COST 64 /* upstream's estimate for a lease, bytes */

#endif
