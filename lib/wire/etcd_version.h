/*
 * etcd_version: the upstream release whose behaviour we follow, as etcd and its tools say of
 * themselves: scripts read it.
 */
#ifndef WIRE_ETCD_VERSION_H
#define WIRE_ETCD_VERSION_H

#define ETCD_VERSION     "3.6.17"
#define ETCD_API_VERSION "3.6"

#endif
