/*
 * follow_v2: the steps of a follower (etcd-client/follow.h) on etcd's v2 API.
 *
 * That API tells of one change a request, so applying them one by one would trail behind a busy
 * store. Here a change only says which trees to read again, and the changes that such a read has
 * covered are passed over. There is one watch, on the folder that all trees lie in. After a failure
 * everything is read: the store may be another.
 */
#ifndef CLIENT_FOLLOW_V2_H
#define CLIENT_FOLLOW_V2_H

#include "etcd-client/follow_view.h"

struct follow_v2;
/* roots: keys, each with all below it; copied. 0, or as v2_new. */
int follow_v2_new(const struct client_conf *conf, const struct slice *roots, size_t n,
                  struct follow_v2 **ret, struct err *e);
void follow_v2_free(struct follow_v2 *f);

/* Brings v's keys up to date, wholly or not at all. 0, or as v2_get. */
int follow_v2_read(struct follow_v2 *f, struct view *v, struct err *e);
/* Waits until there is something to read: 0. Else as v2_watch. */
int follow_v2_watch(struct follow_v2 *f, uint64_t deadline_ns, int wake_fd, struct err *e);

#endif
