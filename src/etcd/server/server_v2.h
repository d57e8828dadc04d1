/*
 * server_v2: the member's side of the v2 API. Its writes take the way of all others through the
 * log. Every member applies them, also one that does not serve the API.
 */
#ifndef ETCD_SERVER_V2_H
#define ETCD_SERVER_V2_H

#include "etcd/server/server.h"
#include "etcd/v2/change.h"

/* Whether all members can apply such a write. 0; 1: that is not known yet; or negative, and
 * *ret_why says what to do. */
int server_v2_may_write(struct server *s, const char **ret_why);
/* As server_propose_as; id and time are filled in here. With code 0, done finds what came of it in
 * server_v2_outcome, during the call. */
int server_v2_propose(struct server *s, const struct v2_request *r, proposal_done *done, void *ctx,
                      struct proposal **ret);
const struct v2_outcome *server_v2_outcome(const struct server *s);

/* The tree's index for other members, or 0 while no client has written to it. */
uint64_t server_v2_used_index(struct server *s);
/* Takes note of another member's server_v2_used_index. A snapshot from etcd 3.6 or later has no
 * tree, so its receiver starts again with an unused one while the others keep their index. The next
 * write through the receiver then has to continue from theirs. */
void server_v2_note_index(struct server *s, uint64_t index);

struct v2_listener {
    /* Once the entry is applied whole. The event is valid during the call. */
    void (*event)(struct v2_listener *l, const struct v2_event *event);
    /* A snapshot has taken the place of a store that stood at that index. */
    void (*replaced)(struct v2_listener *l, uint64_t index);
};
/* There is one; NULL: none. Borrowed. */
void server_v2_listen(struct server *s, struct v2_listener *l);

struct v2_stats *server_v2_stats(struct server *s); /* since the start */
int64_t server_wall_ns(const struct server *s);
uint64_t server_leader_since_ns(const struct server *s); /* as server_now_ns */

#endif
