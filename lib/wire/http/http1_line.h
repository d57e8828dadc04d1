/*
 * http1_line: lines out of a stream of bytes, however it was cut. Pure.
 */
#ifndef WIRE_HTTP1_LINE_H
#define WIRE_HTTP1_LINE_H

#include "base/buf.h"

/* Takes the next line from the front of *in; kept holds what came of it before, and at most max
 * bytes, CRLF included. 1: *ret is the line without its CRLF, valid until the next call or change
 * of in's bytes; 0: all of in was taken, and the end has not come; -E2BIG: longer than max;
 * -EINVAL: ends in LF without CR; -ENOBUFS. */
int http1_line_take(struct buf *kept, struct slice *in, size_t max, struct slice *ret);

#endif
