/*
 * namespace: a prefix before every key that a client names, and off every key that it is told.
 * Pure. It works on decoded messages of KV, Watch, Lease, Lock and Election, in place. The keys in
 * permissions stay as they are, as with upstream's proxy.
 */
#ifndef ETCD_PROXY_NAMESPACE_H
#define ETCD_PROXY_NAMESPACE_H

#include "wire/pb/pb.h"

/* The type of the answer to such a request; NULL: neither of them holds a key. */
const ProtobufCMessageDescriptor *namespace_answer_type(const ProtobufCMessageDescriptor *request);
/* prefix is not empty. The new keys lie in the arena. 0; ERR_EMPTY_KEY where a member would say so;
 * ERR_LIMIT when the arena is used up. */
int namespace_enter(struct slice prefix, ProtobufCMessage *request, struct arena *a);
/* Keys of a lease that lie outside the namespace are left out. */
void namespace_leave(struct slice prefix, ProtobufCMessage *answer);

#endif
