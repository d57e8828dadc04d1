/*
 * hostside: what comes from the host, opened by the parent as detached mounts.
 *
 * Nothing here is ever attached in the host's mount namespace, so nothing can be left behind there.
 */
#ifndef RKT_ENGINE_HOSTSIDE_H
#define RKT_ENGINE_HOSTSIDE_H

#include <sys/stat.h>

#include "rkt/engine/plan.h"

/* An empty, read-only root with places for the others: where the supervisor lives. */
int host_world(struct err *e);
/* /dev with its nodes and links. uid, gid: of the pod's root on the host. */
int host_dev(uid_t uid, gid_t gid, struct err *e);
/* Makes a device node with the number, owner and mode of another, in place of any file at that
 * path. Returns 0 or a negated errno. */
int host_dev_copy(int dirfd, const char *path, const struct stat *of);
/* Adds a node for each of the host's devices to it. */
int host_dev_add_all(int dev, struct err *e);
/* The host's own /proc, /sys and /dev, with all that is mounted there, now or later and from either
 * side: what runs in the fly flavour (a kubelet) is there to manage the host. */
#define HOST_TREES 3
extern const char *const host_tree_names[HOST_TREES];
int host_trees(int ret[HOST_TREES], struct err *e);
/* The root of an app: its trees and a layer of its own, which belongs to the pod's root, user
 * `root` on the host. The working directory is the pod's folder. */
#define HOST_TREES_DIR "../../../cas/tree"
int host_root(const struct plan_app *app, uid_t root, struct err *e);
/* The same where prepare has made a copy of the image for the app (--no-overlay, or no overlayfs).
 * ns: as below. -ENOENT, and e is not set: it has none. */
int host_copy(const struct plan_app *app, int ns, struct err *e);
/* Lets the own layer of an app that has run before be mounted again. */
void host_root_reuse(const struct plan_app *app);
/* Opens every mount of the app. ns: user namespace of the pod's own users, or -1. fly: mounts that
 * the app makes in a host volume appear on the host, and what is mounted below it comes along only
 * when asked for. Otherwise a volume that is a device node is a copy of that node. */
int host_volumes(struct plan_app *app, int ns, bool fly, struct err *e);
/* Puts the mounts into the order in which they are made: what lies below another comes after it,
 * whatever links the image has, and else who was named last. Needs app->root. */
int host_order(struct plan_app *app, struct err *e);
/* Adds the pod's resolv.conf, hosts and hostname to the app's mounts, where they are, and where the
 * user has not put a file of his own. After host_order. */
int host_files(struct plan_app *app, bool read_only, struct err *e);
/* Adds the app's control groups for memory and processors, read-only, where programs look for their
 * limits; unless a volume of the user's lies there. A privileged app gets all of the host's, but
 * under Kubernetes with version 1 its own, writable. After cgroup_make. */
int host_cgroups(struct plan_app *app, bool of_kubernetes, struct err *e);
/* Adds a /tmp in memory. */
int host_tmp(struct plan_app *app, struct err *e);

#endif
