/*
 * users: users, roles and whether they count, as the store keeps them (apply/records.h) and as
 * upstream's database does. All return 0, or a failure told in e.
 */
#ifndef ETCD_SNAPSHOT_USERS_H
#define ETCD_SNAPSHOT_USERS_H

#include "etcd/bbolt/facts.h"
#include "etcd/store/mvcc.h"

/* Adds them to the facts; they lie in the arena. */
int users_gather(struct db *db, MDB_txn *view, struct arena *a, struct facts *io_facts,
                 struct err *e);
/* Puts the same into a store that has none. */
int users_keep(struct mvcc *m, const struct facts *facts, struct err *e);
/* Removes all from a store, which is open to everybody then. */
int users_drop(struct mvcc *m, size_t *ret_users, size_t *ret_roles, struct err *e);

#endif
