/*
 * proxy_command: the commands of etcd that are no member but stand before a cluster.
 *
 * `etcd gateway start` passes TCP connections on (io/tcp_proxy.h). It has nothing to do with JSON
 * over HTTP, which upstream calls a gateway too. `etcd grpc-proxy start` passes calls on (proxy.h).
 */
#ifndef ETCD_PROXY_COMMAND_H
#define ETCD_PROXY_COMMAND_H

#include "base/opt.h"

/* argv[0] is the command's name. They return 0 after SIGINT, SIGTERM or --help; else ERR_USAGE, or
 * why they could not start. */
int gateway_command(int argc, char **argv, struct err *e);
int grpc_proxy_command(int argc, char **argv, struct err *e);

/* Reads "NAME start [flags]" into set, and sets up the log. 0; 1: help was asked for and printed,
 * with about below the usage; ERR_USAGE. */
int proxy_command_parse(struct opt_set *set, int argc, char **argv, const char *about,
                        struct err *e);

#endif
