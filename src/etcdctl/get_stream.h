/*
 * get_stream: "etcdctl get --stream", which receives a range in the chunks of KV.RangeStream.
 */
#ifndef ETCDCTL_GET_STREAM_H
#define ETCDCTL_GET_STREAM_H

#include "etcdctl/ctl.h"

/* Prints what "get" prints for the request, once the last chunk has arrived within the command's
 * timeout. After a failure no key is printed. Returns an exit code. */
int get_stream(struct ctl *ctl, const Etcdserverpb__RangeRequest *request);

#endif
