/*
 * rows: the table "v2", an ordered map beside the keys of mvcc.h that has no revisions. What its
 * rows mean is the affair of etcd/v2. Here they get their checksums and are committed with the
 * applied index, like everything in the store.
 */
#ifndef ETCD_ROWS_H
#define ETCD_ROWS_H

#include "etcd/store/mvcc.h"
#include "etcd/store/table.h"

#define ROWS_KEY_MAX 511 /* the engine's */

/* Where to read: what m shows, until its next checkpoint; or a view, which tells damage in e. */
struct table_reader rows_reader(struct mvcc *m);
struct table_reader rows_view_reader(struct db *db, MDB_txn *view, struct err *e);

/* All below fail as table_get does. What they give lies in the database until the next change. */

/* 0 or ERR_KEY_NOT_FOUND. */
int rows_get(const struct table_reader *r, struct slice key, struct slice *ret_payload);
/* The payload is the n parts, one behind the other. key: 1 to ROWS_KEY_MAX bytes. */
int rows_put(struct mvcc *m, struct slice key, const struct slice *parts, size_t n);
/* The bytes that its payload had, in ret_bytes, which may be NULL. 0 also if there is none. */
int rows_delete(struct mvcc *m, struct slice key, size_t *ret_bytes);

/* A walk in the order of the keys. It begins as {.r = reader}. */
struct rows_iter {
    const struct table_reader *r;
    MDB_cursor *cursor;
    struct slice key, payload; /* of the row it stands at */
};
/* To the first row at or above key, or to the next: 1, or 0 at the end. */
int rows_seek(struct rows_iter *it, struct slice key);
int rows_next(struct rows_iter *it);
void rows_iter_deinit(struct rows_iter *it);
#define cleanup_rows_iter __attribute__((cleanup(rows_iter_deinit)))

#endif
