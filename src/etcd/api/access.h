/*
 * access: who may call what. One table has a row for each method; while authentication is on, a
 * method without a row is refused to everybody.
 *
 * The verdict is by what this member has applied. What has to be right in spite of that is judged
 * again: a write when it is applied (apply.h), a read when the member is up to date (api_read).
 * A refusal is final only once the member is up to date (gate.h).
 */
#ifndef ETCD_ACCESS_H
#define ETCD_ACCESS_H

#include "etcd/auth/auth.h"
#include "wire/grpc/grpc.h"

struct key_queue;
struct server;

/* Whether the caller may send this message of the call's method now: 0, or the client's error. */
int access_check(struct grpc_call *c, const ProtobufCMessage *msg);
/* Whether a yes of access_check would be the last word on a write, such as a compaction or a change
 * of members. It then counts only once the member is up to date. */
bool access_is_final(struct grpc_call *c);
/* Whether the user may still hold that lock or lead that election: 0, or the client's error. It
 * goes by the name, because a token may expire during the wait. */
int access_may_queue(struct server *s, struct slice user, const struct key_queue *queue);
/* Who calls, for the header of a proposal; nobody while authentication is off, or if he is not
 * known. The name is valid until the server is asked anything else about users, or applies. */
struct auth_who access_who(struct grpc_call *c);
/* As the caller has sent it, unchecked; or empty. */
struct slice access_token(const struct grpc_call *c);

bool access_has_row(const char *path);

#endif
