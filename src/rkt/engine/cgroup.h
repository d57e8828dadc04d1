/*
 * cgroup: the control groups of a pod's apps.
 *
 * Each app has a group of its own, PARENT/UUID.APP, in every hierarchy that something is asked of:
 * version 1 where a controller is mounted so, else version 2 if it has it; so hybrid hosts need no
 * special case. The names tell all there is to know, so a pod's groups are found and removed after
 * any crash.
 */
#ifndef RKT_ENGINE_CGROUP_H
#define RKT_ENGINE_CGROUP_H

#include "rkt/engine/plan.h"
#include "rkt/pod/mutable.h"

#define CGROUP_ROOT "/sys/fs/cgroup"
#define CGROUP_TASKS_MAX                                                                           \
    16384 /* processes and threads of an app, at most: its fork bomb is not the host's end */

/* An app whose cgroup_conf has this key does not get that limit. */
#define CGROUP_TASKS_KEY "-pids.max"

/* Where a pod's groups lie, in each hierarchy. */
struct cgroup_place {
    const char *uuid;
    char parent[CGROUP_PARENT_MAX]; /* without a slash at either end */
    bool
        all_controllers; /* Its apps join each one, to be counted and for limits that come later. */
};
/* Reads the parent from the file CGROUP_PARENT_FILE in the open directory of the pod. Without that
 * file it is "rkt". uuid is borrowed. */
int cgroup_place_read(int podfd, const char *uuid, struct cgroup_place *ret, struct err *e);

/* If the caller is in the parent itself, as in a unit that systemd has delegated, this moves it to
 * a group below. In version 2 a group with processes cannot hand controllers down. The group's name
 * is this prefix and the UUID without its hyphens, since cAdvisor looks for an id of 64 digits. */
#define CGROUP_OWN_PREFIX "pod.00000000000000000000000000000000"
int cgroup_leave_parent(const struct cgroup_place *place, struct err *e);

/* Makes the groups of an app and sets its limits; all_devices: it may use any. A limit this machine
 * cannot enforce is -EOPNOTSUPP, or with lenient a line on stderr. On failure cgroup_remove takes
 * away what was made.
 */
int cgroup_make(const struct cgroup_place *place, const struct plan_app *app, bool lenient,
                bool all_devices, struct cgroup_set *ret, struct err *e);
/* Sets the limits of an app that runs with all controllers. A memory limit below what it uses is
 * -EBUSY. What comes before the limit that fails stays set. */
int cgroup_update(const struct cgroup_place *place, const struct plan_app *app, bool lenient,
                  struct err *e);
/* Opens the groups of an app that runs. */
int cgroup_open(const struct cgroup_place *place, const char *app, struct cgroup_set *ret,
                struct err *e);
/* As fork(2), with the child in the groups. Costs little, where moving a process by cgroup.procs
 * waits for all processors of the machine to take note (milliseconds). namespaces has the CLONE_NEW
 * flags of the child, or is 0. -1 with errno. */
pid_t cgroup_fork(const struct cgroup_set *s, uint64_t namespaces);
/* Whether the kernel has killed a process in the groups that cgroup_make made, for lack of memory.
 * It is false if none of them counts memory. */
bool cgroup_ran_out_of_memory(const struct cgroup_set *s);
void cgroup_close(struct cgroup_set *s);
/* Removes the groups that cgroup_make made, whose processes are gone. A negated errno when one is
 * still there. */
int cgroup_remove_made(struct cgroup_set *s);
/* Removes all groups of the pod, ending what is left in them. Good when there are none. */
int cgroup_remove(const struct cgroup_place *place, struct err *e);
/* The same for one app. */
int cgroup_remove_app(const struct cgroup_place *place, const char *app, struct err *e);

#endif
