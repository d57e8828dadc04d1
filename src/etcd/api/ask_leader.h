/*
 * ask_leader: what only the leader knows, asked at its peer port by a member that follows, until
 * somebody answers. On the loop's thread.
 */
#ifndef ETCD_ASK_LEADER_H
#define ETCD_ASK_LEADER_H

#include "etcd/server/server.h"

struct ask_leader;
/* status: of the answer, with its body; 0: we lead by now, and know it ourselves; or negative:
 * nobody has answered for as long as a request may take. The asking is over then. */
typedef void ask_leader_done(void *ctx, int status, struct slice body);

/* The path must stay, the body is copied. After try_ms without an answer it is asked again. done is
 * never called from within. */
struct ask_leader *ask_leader_start(struct server *s, const char *method, const char *path,
                                    struct slice body, uint32_t try_ms, ask_leader_done *done,
                                    void *ctx);
/* The same with a client's token, which must stay too; NULL: none. */
struct ask_leader *ask_leader_start_as(struct server *s, const char *token, const char *method,
                                       const char *path, struct slice body, uint32_t try_ms,
                                       ask_leader_done *done, void *ctx);
/* done is not called any more. Not after it. */
void ask_leader_cancel(struct ask_leader *a);

#endif
