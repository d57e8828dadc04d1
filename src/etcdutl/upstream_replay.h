/*
 * upstream_replay: what upstream's log holds and its database does not yet, applied to the store
 * that was made from the database. After a crash that is a tenth of a second of writes, all of them
 * acknowledged.
 */
#ifndef ETCDUTL_UPSTREAM_REPLAY_H
#define ETCDUTL_UPSTREAM_REPLAY_H

#include "etcd/bbolt/facts.h"
#include "etcd/store/mvcc.h"
#include "etcdutl/upstream_v2.h"

/* facts: of the database. 0 also when there is nothing to do. Requests whose outcome depends on a
 * full disk or on upstream's release are not tried: ERR_FORMAT with what to do. v2: what
 * upstream_v2_load has given; those keys go on from there. What comes last is not committed yet. */
int upstream_replay(const char *wal_dir, const struct facts *facts, struct db *db, struct mvcc *m,
                    struct upstream_v2 *v2, struct err *e);

#endif
