/*
 * commands: what etcdutl does to files of a stopped member. Each returns 0 or a code with *e
 * filled; what was asked for is printed.
 */
#ifndef ETCDUTL_COMMANDS_H
#define ETCDUTL_COMMANDS_H

#include "base/err.h"

/* What a restore adds to the revision unless it is told otherwise: more than a week of 1,500 writes
 * a second. Every member of a cluster has to add the same, so it never changes. */
#define UTIL_BUMP_DEFAULT 1000000000

enum util_format { UTIL_SIMPLE, UTIL_JSON, UTIL_FIELDS, UTIL_TABLE };

struct util_conf {
    char *data_dir, *wal_dir;
    char *name, *initial_cluster, *initial_cluster_token;
    char **initial_advertise_peer_urls;
    bool skip_hash_check;
    bool drop_auth;
    uint64_t bump_revision;
    int64_t rev;
    bool mark_compacted;
    bool bump_is_told; /* one of the two flags for it was given */
    char *target_version;
    bool force;
    uint64_t timeout_ns;
    int format; /* enum util_format */
};

/* Reads everything under the data directory: each log frame, each record, each link, the sums. */
int util_check(const struct util_conf *c, int nargs, char **args, struct err *e);
/* Rewrites the store's file without free pages. */
int util_defrag(const struct util_conf *c, int nargs, char **args, struct err *e);
/* args: the snapshot's file. */
int util_snapshot_status(const struct util_conf *c, int nargs, char **args, struct err *e);
/* Of a store's file as well. */
int util_hashkv(const struct util_conf *c, int nargs, char **args, struct err *e);
/* args: a snapshot or an increment. */
int util_snapshot_last_revision(const struct util_conf *c, int nargs, char **args, struct err *e);
/* args, of both: a whole snapshot, and any increments behind it. */
int util_snapshot_verify(const struct util_conf *c, int nargs, char **args, struct err *e);
int util_snapshot_restore(const struct util_conf *c, int nargs, char **args, struct err *e);
/* args: upstream's data directory, or a snapshot. */
int util_import(const struct util_conf *c, int nargs, char **args, struct err *e);
/* args: a snapshot of ours, and the file to make of it for upstream's etcdutl. */
int util_export(const struct util_conf *c, int nargs, char **args, struct err *e);
/* Changes nothing: says whether the data directory serves the target version. */
int util_migrate(const struct util_conf *c, int nargs, char **args, struct err *e);
int util_version(const struct util_conf *c, int nargs, char **args, struct err *e);

#endif
