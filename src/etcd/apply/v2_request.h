/*
 * v2_request: the entries that members up to 3.5 write in the form of the version 2 API (raft
 * ref: etcdserverpb.Request). Pure.
 */
#ifndef ETCD_V2_REQUEST_H
#define ETCD_V2_REQUEST_H

#include <stdbool.h>

#include "base/buf.h"

struct v2_request {
    uint64_t id;
    struct slice method; /* PUT, POST, DELETE, QGET, SYNC */
    struct slice path, value;
};
/* Whether the entry is one: a request of today has a message where this has its method's name. */
bool v2_request_read(struct slice entry, struct v2_request *ret);
/* Appends a PUT, byte for byte as upstream's members write it. 0 or -ENOBUFS. */
int v2_request_put(struct slice path, struct slice value, uint64_t id, struct buf *out);
/* Whether it adds to what users keep there: members and versions are below /0, all else is
 * theirs. */
bool v2_request_is_users(const struct v2_request *r);

#endif
