/*
 * respond: store results as the API's messages. Plain reads encode theirs at once (kv_wire.h);
 * these are for transactions, whose later steps change the database: keys and values are copied.
 */
#ifndef ETCD_RESPOND_H
#define ETCD_RESPOND_H

#include "etcd/store/mvcc.h"
#include "rpc.pb-c.h"

/* All messages live in the arena; NULL when it is full. */
Mvccpb__KeyValue *respond_kv(struct arena *a, const struct mvcc_kv *kv);
/* header: with revision set, other fields left to the caller. */
Etcdserverpb__ResponseHeader *respond_header(struct arena *a, int64_t revision);

/* What the request asks of the store. */
struct mvcc_range respond_query(const Etcdserverpb__RangeRequest *q);
/* Runs a range and makes the response (header absent). 0 or the code of mvcc_range. */
int respond_range(struct mvcc *m, const Etcdserverpb__RangeRequest *q, struct arena *a,
                  Etcdserverpb__RangeResponse **ret);
/* Initializes out with kv, whose key and value it borrows. */
void respond_fill_kv(Mvccpb__KeyValue *out, const struct mvcc_kv *kv);

#endif
