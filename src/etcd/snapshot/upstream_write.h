/*
 * upstream_write: what a view of the store shows, as a database of the etcd written in Go. Every
 * version keeps its revision. Memory does not grow with the data.
 */
#ifndef ETCD_UPSTREAM_WRITE_H
#define ETCD_UPSTREAM_WRITE_H

#include <stdatomic.h>

#include "etcd/bbolt/facts.h"
#include "etcd/bbolt/rows.h"
#include "etcd/store/mvcc_view.h"

/* The same version; key and value are not copied. */
struct row_key upstream_row(const struct mvcc_version *v);
/* Fills in what the store itself knows beside keys and leases: how far the log is applied, what is
 * compacted, alarms, users and roles. Members are for the caller to add. */
int upstream_gather(struct db *db, MDB_txn *view, struct arena *a, struct facts *ret,
                    struct err *e);
/* Writes the database to fd, from its beginning, as an increment if facts->since is set; nothing is
 * synced. a: for what is built of the facts. gone: once true, nobody wants it any more; may be
 * NULL. 0, ERR_STOPPED, or a failure: told in e, but for one to write to fd. */
int upstream_write(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a, int fd,
                   const atomic_bool *gone, uint64_t *ret_bytes, struct err *e);

#endif
