/*
 * grpc_gzip: messages that clients have compressed ("grpc-encoding: gzip").
 */
#ifndef WIRE_GRPC_GZIP_H
#define WIRE_GRPC_GZIP_H

#include "base/buf.h"
#include "base/err.h"

/* Appends what in holds: one gzip member (RFC 1952). ERR_LIMIT when that passes out's maximum,
 * however little came; ERR_MALFORMED. */
int grpc_gunzip(struct slice in, struct buf *out);

#endif
