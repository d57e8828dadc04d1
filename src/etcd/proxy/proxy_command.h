/*
 * proxy_command: `etcd gateway start`, which is no member but passes connections on to members
 * (io/tcp_proxy.h). It has nothing to do with JSON over HTTP, which upstream calls a gateway too.
 */
#ifndef ETCD_PROXY_COMMAND_H
#define ETCD_PROXY_COMMAND_H

#include "base/err.h"

/* argv[0] is "gateway". Returns 0 after SIGINT, SIGTERM or --help; else ERR_USAGE, or why it could
 * not listen. */
int proxy_command(int argc, char **argv, struct err *e);

#endif
