/*
 * call_subject: what a request is about, for the access log. Pure. Fields are taken by a short list
 * of names, so a value or a password cannot get in, whatever requests are added.
 */
#ifndef ETCD_CALL_SUBJECT_H
#define ETCD_CALL_SUBJECT_H

#include <protobuf-c/protobuf-c.h>

#include "etcd/server/access_log.h"

/* Sets keys, name, role and id of x, which were empty. They point into msg and more. */
void call_subject(const ProtobufCMessage *msg, struct access_entry *x,
                  struct access_range more[ACCESS_MORE_MAX]);

#endif
