/*
 * v2_rows: the rows of the v2 API in a bbolt file, as they are, in a bucket that upstream does not
 * have. They have no revisions, so an increment holds all of them.
 */
#ifndef ETCD_SNAPSHOT_V2_ROWS_H
#define ETCD_SNAPSHOT_V2_ROWS_H

#include "etcd/snapshot/upstream_store.h"

#define V2_ROWS_BUCKET "v2" /* It comes after all other buckets. */

/* Into a store that has none, with commits on the way. 0, or a failure told in e. */
int v2_rows_keep(struct upstream *u, struct upstream_store *s, struct err *e);

#endif
