/*
 * snapshot: the store as the file that members of a cluster send each other, which is the database
 * of the etcd written in Go (docs/formats/bbolt.md), both ways.
 *
 * Both calls take as long as the store is large, for any thread but the loop's. Their memory does
 * not grow with it. gone may be NULL; once it is true, nobody wants the result any more and they
 * end with ERR_STOPPED.
 */
#ifndef ETCD_SNAPSHOT_H
#define ETCD_SNAPSHOT_H

#include <stdatomic.h>

#include "base/err.h"
#include "etcd/snapshot/chain.h"

/* Writes what a view shows to fd, an empty file: keys with their history, leases, alarms, members,
 * the keys of the v2 API, and the index and term up to which the log is applied there. Nothing is
 * synced. The view shows all that is applied if mvcc_flush and db_checkpoint_begin came right
 * before it. since: 0, or the revision that it is to be an increment to
 * (docs/formats/increment.md), compacted or not; ERR_FUTURE_REV if the view has not reached it. */
int snapshot_write(struct db *db, MDB_txn *view, int64_t since, int fd, const atomic_bool *gone,
                   uint64_t *ret_bytes, struct err *e);
/* A whole one for a member of upstream's, which wants the keys of the v2 API beside the file: they
 * are appended to dump (etcd/v2/dump.h). */
int snapshot_write_upstream(struct db *db, MDB_txn *view, int fd, uint64_t *ret_bytes,
                            struct buf *dump, struct err *e);

/* Makes a whole, durable store out of such a file, without a sum behind it: `db` and what stands
 * beside it, in the directory dir, which is made and must not exist. What a failure leaves in dir
 * is of no use. base: what an increment continues, or NULL; ERR_FORMAT if it does not (chain.h).
 * dump: what came beside the file; may be empty. */
int snapshot_read(int fd, struct slice dump, const struct chain_link *base, const char *dir,
                  const atomic_bool *gone, struct err *e);

#endif
