/*
 * upstream_v2: the keys of the v2 API of an etcd that is taken over. They lie outside its database:
 * in member/snap/TERM-INDEX.snap as of that index, and in the log behind it.
 */
#ifndef ETCDUTL_UPSTREAM_V2_H
#define ETCDUTL_UPSTREAM_V2_H

#include "etcd/cluster/cluster.h"
#include "etcd/store/mvcc.h"

struct upstream_v2 {
    uint64_t index, term;   /* of the last entry of the log that the file holds; 0: there is none */
    struct cluster cluster; /* as of then: the changes of members count as indexes of the keys */
};

/* Puts the keys of the newest such file in snap_dir into a store that has none. What came last is
 * not committed. ret->cluster is the caller's, also after a failure, which is told in e. */
int upstream_v2_load(const char *snap_dir, struct db *db, struct mvcc *m, struct upstream_v2 *ret,
                     struct err *e);

#endif
