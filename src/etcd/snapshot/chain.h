/*
 * chain: the versions of a store, out of a whole snapshot and the increments that follow it.
 *
 * The last link decides what the store holds. If it is an increment, it names the older versions,
 * which are taken from the links before it and compared with its checksums; its own follow. So a
 * chain gives exactly what a whole snapshot in the place of its last link would, or fails. Memory
 * does not grow with the data. Any one thread.
 */
#ifndef ETCD_SNAPSHOT_CHAIN_H
#define ETCD_SNAPSHOT_CHAIN_H

#include "etcd/snapshot/upstream_file.h"
#include "etcd/store/mvcc_view.h"

struct chain_link {
    const char *name;      /* what messages call it */
    struct upstream *file; /* with its facts read; NULL: it is a view of a store of ours */
    struct db *db;
    MDB_txn *view;
};

/* The revision at which a link's store stood. 0, or a failure told in e. */
int chain_link_revision(const struct chain_link *link, int64_t *ret, struct err *e);

/* links: n of them, at least one, the oldest first; they and e are borrowed until chain_free, and
 * their files tell failures in the same e. ERR_FORMAT: the first is not whole, another one is, they
 * are out of order, or revisions are missing between two. */
struct chain;
int chain_new(const struct chain_link *links, size_t n, struct chain **ret, struct err *e);
void chain_free(struct chain *c);

/* 1 and the next version in the order of revisions, valid until the next call; 0 at the end; or a
 * failure, after which all that was given is of no use. ERR_FORMAT: the last link is of another
 * history than those before it. */
int chain_next(struct chain *c, struct mvcc_version *ret);
/* Back to the first version. */
int chain_rewind(struct chain *c);

#endif
