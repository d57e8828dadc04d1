/*
 * request: a write of the v2 API as it stands in the log (upstream's etcdserverpb.Request). Members
 * up to 3.5 also say in this form what concerns the cluster. Pure.
 *
 * Paths begin with /0 for the cluster, /1 for the users' keys, /2 for users and roles.
 */
#ifndef ETCD_V2_REQUEST_H
#define ETCD_V2_REQUEST_H

#include "base/buf.h"

#define V2_CLUSTER  "/0"
#define V2_KEYS     "/1"
#define V2_ACCOUNTS "/2"

enum v2_method { V2_PUT, V2_POST, V2_DELETE, V2_QGET, V2_SYNC, V2_METHODS };

struct v2_request {
    uint64_t id;
    enum v2_method method;
    struct slice path, value;
    struct slice prev_value; /* empty: not compared */
    uint64_t prev_index;     /* 0: not compared */
    bool dir, recursive, refresh;
    bool has_prev_exist, prev_exist;
    int64_t expires_ns; /* since 1970; 0: never */
    /* SYNC: what expires up to then is due. Else when it was asked; only our members say it. */
    int64_t time_ns;
    /* Ours too, in fields that upstream's writes do not use: the index at which the asker's tree
     * stood, and whether it knew all members to be ours. */
    uint64_t since;
    bool among_ours;
};

/* Whether the entry is such a request, bare or within a RaftRequest; ret then points into it. */
bool v2_request_read(struct slice entry, struct v2_request *ret);
/* Appends it as upstream writes it: bare, and with the fields that are empty. 0 or -ENOBUFS. */
int v2_request_write(const struct v2_request *r, struct buf *out);

/* Takes ".", ".." and slashes without a name out of a path, in place, as Go's path.Clean does for
 * one that begins with a slash. That one must be there. Returns the new length: 0 for the root. */
size_t v2_path_clean(uint8_t *path, size_t n);
/* Whether path is dir or lies below it; both are clean. */
static inline bool v2_path_within(struct slice path, struct slice dir)
{
    return slice_starts(path, dir) && (path.n == dir.n || path.p[dir.n] == '/');
}

#endif
