/*
 * debug_vars: the page /debug/vars, with those of upstream's variables that do not describe Go.
 */
#ifndef ETCD_DEBUG_VARS_H
#define ETCD_DEBUG_VARS_H

#include "base/buf.h"

struct server;

/* Appends one JSON object. Its command line has only the program's name, because the page needs no
 * login and arguments may hold a password. Returns 0 or -ENOBUFS. */
int debug_vars(const struct server *s, struct buf *out);

#endif
