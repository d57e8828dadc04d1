/*
 * v2_rows: the rows of the v2 API in a bbolt file, as they are, in a bucket that upstream does not
 * have. They have no revisions, so an increment holds all of them.
 */
#ifndef ETCD_SNAPSHOT_V2_ROWS_H
#define ETCD_SNAPSHOT_V2_ROWS_H

#include "etcd/snapshot/upstream_store.h"

/* Behind all other buckets. 0, ERR_STOPPED, or a failure of the view or the writer. */
int v2_rows_write(struct db *db, MDB_txn *view, struct bbolt_writer *w, struct err *e);
/* Into a store that has none, with commits on the way. 0, or a failure told in e. */
int v2_rows_keep(struct upstream *u, struct upstream_store *s, struct err *e);

#endif
