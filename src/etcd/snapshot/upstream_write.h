/*
 * upstream_write: what a view of the store shows, as a database of the etcd written in Go. Every
 * version keeps its revision. Memory does not grow with the keys.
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

#define UPSTREAM_HEAD_BYTES (2u * BBOLT_WRITER_PAGE_BYTES) /* the two root records */

struct upstream_chunk {
    uint64_t offset; /* in the file */
    struct slice bytes;
};
/* Makes the file a chunk at a time, so that the caller can pause between two. The arguments are
 * those of upstream_write, and are borrowed until the writer is freed, which has to be before the
 * view ends. One thread at a time may use it. If the facts call the last compaction finished, the
 * versions that it has yet to remove are left out. */
struct upstream_writer;
int upstream_writer_new(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a,
                        const atomic_bool *gone, struct upstream_writer **ret, struct err *e);
void upstream_writer_free(struct upstream_writer *x);
/* Returns 1 and the next chunk, which is valid until the next call; 0 at the end; or a failure,
 * after which the writer can only be freed. The chunks follow each other from UPSTREAM_HEAD_BYTES
 * on, and the last one is the head, at offset 0. */
int upstream_writer_next(struct upstream_writer *x, struct upstream_chunk *ret);
/* Puts the chunk at its place in the file. 0 or a negated errno. */
int upstream_chunk_write(const struct upstream_chunk *chunk, int fd);

/* Writes the database to fd, from its beginning, as an increment if facts->since is set; nothing is
 * synced. a: for what is built of the facts. gone: once true, nobody wants it any more; may be
 * NULL. 0, ERR_STOPPED, or a failure: told in e, but for one to write to fd. */
int upstream_write(struct db *db, MDB_txn *view, const struct facts *facts, struct arena *a, int fd,
                   const atomic_bool *gone, uint64_t *ret_bytes, struct err *e);

#endif
