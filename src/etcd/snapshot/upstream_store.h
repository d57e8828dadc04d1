/*
 * upstream_store: a store of ours out of a database of the etcd written in Go. What it holds is,
 * byte for byte, what the same writes would have left.
 */
#ifndef ETCD_UPSTREAM_STORE_H
#define ETCD_UPSTREAM_STORE_H

#include <stdatomic.h>

#include "etcd/snapshot/chain.h"
#include "etcd/store/mvcc.h"

/* A store to be filled. */
struct upstream_store {
    const char *db_path; /* its file, which must not exist */
    struct db *db;
    struct mvcc *m;
};

/* Makes the store and takes over keys, leases, alarms, users, v2 keys, compaction and how far the
 * log is applied from a chain whose last link is a file; members are for the caller. Nothing is
 * synced, and what came last is not committed. gone: once true, nobody wants it any more; may be
 * NULL. 0, ERR_STOPPED, or a failure told in e. upstream_store_close follows always. */
int upstream_store_make(struct upstream_store *s, const char *db_path,
                        const struct chain_link *links, size_t n, const atomic_bool *gone,
                        struct err *e);
/* The same with nothing in it. */
int upstream_store_begin(struct upstream_store *s, const char *db_path, struct err *e);
/* Commits the rest. */
int upstream_store_commit(struct upstream_store *s, struct err *e);
void upstream_store_close(struct upstream_store *s);
/* Makes the files of a closed store durable; not yet their names. */
int upstream_store_sync(const char *db_path, struct err *e);

#endif
