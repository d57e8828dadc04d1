/*
 * cgroup_driver: where the cgroups of a sandbox lie, with each of kubelet's two drivers.
 *
 * With cgroupfs, the containers' groups lie in the directory that kubelet names. With systemd,
 * kubelet names a slice, and the pod runs in a transient scope of it, which systemd leaves to us:
 *
 *     SLICE/rkt-UUID.scope/pod.DIGITS  the pod's own processes (cgroup_leave_parent)
 *     SLICE/rkt-UUID.scope/UUID.APP    each container
 *
 * systemd removes the scope when its last process has ended.
 */
#ifndef RKT_CRI_CGROUP_DRIVER_H
#define RKT_CRI_CGROUP_DRIVER_H

#include "rkt/cri/calls.h"

/* Returns the driver to use, which is never DRIVER_AUTO, or ERR_CONFIG if this machine lacks what
 * the wanted one needs. */
int cgroup_driver_choose(enum cgroup_driver wanted, struct err *e);
/* Gives the --cgroup-parent of a pod, or NULL for the default, and adds to `command` the words that
 * precede the program of the pod. The results lie in the list's arena or are borrowed. Returns 0,
 * or ERR_CONFIG if kubelet's parent, which may be "", is not one of this driver. */
int cgroup_driver_place(enum cgroup_driver driver, const char *parent, const char *uuid,
                        struct word_list *command, const char **ret, struct err *e);

#endif
