/*
 * netns: network namespaces with a name, as `ip netns` keeps them: files in /run/netns on which the
 * namespace is mounted. That folder is a shared mount, so that the names are seen everywhere.
 */
#ifndef RKT_NET_NETNS_H
#define RKT_NET_NETNS_H

#include "base/err.h"

#define NETNS_DIR      "/run/netns"
#define NETNS_PREFIX   "cni-"
#define NETNS_PATH_MAX 64

/* "/run/netns/cni-UUID" of that pod; upstream's names look the same. Nothing is made. -EINVAL for
 * what is no UUID. */
int netns_path(const char *uuid, char out[static NETNS_PATH_MAX]);
/* Makes a namespace with lo up and mounts it there. This process (one thread) stays where it is.
 * ret_fd is open on it. given is the descriptor of an empty namespace to use, or NULL. */
int netns_make(const char *path, const int *given, int *ret_fd, struct err *e);
/* What is not there is good. The namespace goes when its last process has. */
int netns_remove(const char *path, struct err *e);

#endif
