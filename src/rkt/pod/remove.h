/*
 * remove: a pod's folder, with whatever is still mounted in it.
 *
 * Our engine mounts nothing there, but release 0.2 did at a failed start, and so may another
 * engine. Such a mount can be a peer of one that the host needs, and unmounting it would then
 * unmount both. So it is unmounted only in a private copy of the mount namespace, and the folder is
 * removed from there. When a mount point is removed, the kernel detaches its mounts in all other
 * namespaces, and that does not propagate.
 *
 * No removal enters a mount, not even a bind mount of the same file system. `image gc` and
 * --overwrite unmount nothing, and fail with the mount point's path.
 */
#ifndef RKT_POD_REMOVE_H
#define RKT_POD_REMOVE_H

#include "rkt/pod/pod.h"

/* Removes the folder of a locked pod. The files that its mounts show are never touched. 0, or a
 * negated errno; then a part of the folder may be left. Forks when there are mounts. */
int pod_remove_folder(const struct pod *p, struct err *e);

#endif
