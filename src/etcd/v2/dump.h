/*
 * dump: the whole tree as the one JSON text that upstream keeps in member/snap and sends with a
 * snapshot. A node there is {"Path", "CreatedIndex", "ModifiedIndex", "ExpireTime", "Value",
 * "Children"}, in this order; Children is null for a value.
 */
#ifndef ETCD_V2_DUMP_H
#define ETCD_V2_DUMP_H

#include "etcd/v2/tree.h"

/* Appends it, without history. cluster: the node of V2_CLUSTER as JSON, which is not in the tree.
 * 0, -ENOBUFS, or a failure of the store. */
int v2_dump_write(const struct table_reader *r, struct slice cluster, struct buf *out);

/* Whether the text is one. Releases of ours without the v2 API send one that only has members. */
bool v2_dump_is(struct slice text);

/* Hears of the values below V2_CLUSTER, which stay out of the tree. */
typedef void v2_dump_cluster(void *ctx, struct slice path, struct slice value);
/* Fills the empty tree of a store that nobody else has, with checkpoints on the way: beside the
 * text its memory does not grow. What came last is not committed. cluster may be NULL. 0,
 * ERR_DATA_DAMAGED with the offset in e, or a failure of the store. */
int v2_dump_read(struct slice text, struct db *db, struct mvcc *m, v2_dump_cluster *cluster,
                 void *ctx, struct err *e);

#endif
