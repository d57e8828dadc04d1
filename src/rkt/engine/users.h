/*
 * users: a pod with users of its own, which are others on the host.
 *
 * User N of the pod is user first + N on the host; files keep the numbers the pod sees, because
 * they are reached through id-mapped mounts. So trees are shared with other pods, and nothing is
 * chowned.
 *
 * This needs Linux 5.19. The writable layer has the host's ids, and a volume that cannot be
 * id-mapped is mounted as it is. The user namespace owns the pod's network namespace, so that its
 * root can bind low ports and set the network's sysctls.
 */
#ifndef RKT_ENGINE_USERS_H
#define RKT_ENGINE_USERS_H

#include <sys/types.h>

#include "base/err.h"

struct users { /* count 0: the host's own */
    uint32_t first, count;
};

/* "SHIFT:COUNT"; "" and NULL are none. ERR_USAGE. Pure. */
int users_parse(const char *text, struct users *ret, struct err *e);
/* Makes a user namespace with these users, and returns its descriptor or a negated errno. Unless
 * ret_net is NULL, it gets the descriptor of a new network namespace that belongs to these users,
 * so that their root may bind low ports there. */
int users_namespace(const struct users *u, int *ret_net, struct err *e);
/* Enters a mount namespace in which the trees, whose folder is path, are id-mapped, as overlayfs
 * wants its lower layers. ns: of users_namespace. What apps write lies in layers of their own, with
 * the host's numbers. */
int users_map_trees(int ns, const char *path, struct err *e);
/* The same for a detached mount, where its file system can do that; else it stays as it is. */
int users_map_mount(int ns, int mount, struct err *e);

#endif
