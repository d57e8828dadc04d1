/* The Auth service's inside, shared by api_auth.c and api_login.c. */
#ifndef ETCD_API_AUTH_H
#define ETCD_API_AUTH_H

#include "etcd/api/api.h"
#include "etcd/server/passwords.h"

struct auth_call {
    struct api_state api; /* first: api.c's */
    struct password_job *job;
    ProtobufCMessage *request; /* as the log has it, in the call's arena */
    struct slice checked;      /* the hash that a login was checked against */
};

/* Whether users and roles may grow by so many bytes, with a name of so many: 0 or
 * ERR_AUTH_TOO_LARGE. */
int api_auth_room(struct grpc_call *c, size_t name_bytes, size_t bytes);
/* With the header as of now. */
void api_auth_reply(struct grpc_call *c, ProtobufCMessage *response,
                    Etcdserverpb__ResponseHeader **its_header);

void api_login(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw);
void api_user_add(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw);
void api_user_password(struct grpc_call *c, const ProtobufCMessage *msg, struct slice raw);
void api_auth_cancel(struct grpc_call *c);

#endif
