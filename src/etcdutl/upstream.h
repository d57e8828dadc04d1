/*
 * upstream: a database file of the etcd written in Go (bbolt), alone or as a snapshot with its
 * SHA-256 behind, made into a store of ours.
 */
#ifndef ETCDUTL_UPSTREAM_H
#define ETCDUTL_UPSTREAM_H

#include "base/err.h"

/* Is it such a file? Its first bytes tell. */
bool upstream_is(const char *path);

/* What upstream's own etcdutl says of the file, that of 3.6. */
struct upstream_status {
    uint32_t hash;
    int64_t revision;
    uint64_t keys, bytes;
    char version[32]; /* "3.6.0"; "" of all before */
};
/* skip_sum: take also what has no sum behind it, or a wrong one. */
int upstream_status(const char *path, bool skip_sum, struct upstream_status *ret, struct err *e);

struct upstream_choice {
    bool skip_sum;
    const char *wal_dir; /* the log that goes with it, or NULL for a snapshot */
    bool v2_only;        /* there is no such file, as up to 2.3, but a log */
};
/* Makes db_path, which must not exist, with its mark beside it; both are durable then, their names
 * not yet. */
int upstream_extract(const char *path, const char *db_path, const struct upstream_choice *choice,
                     struct err *e);

#endif
