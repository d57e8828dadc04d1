/*
 * inside: the processes of a pod before they run foreign code.
 *
 * Each begins as a copy of its parent, so a pod is described by one struct that all of them read.
 */
#ifndef RKT_ENGINE_INSIDE_H
#define RKT_ENGINE_INSIDE_H

#include <stdnoreturn.h>

#include "rkt/engine/confine.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/event.h"
#include "rkt/engine/plan.h"

struct inside {
    const struct settings *settings;
    const char *hostname;
    struct plan plan;
    uint64_t caps_max;       /* what no app gets more of */
    int events;              /* socket to the parent */
    int up;                  /* apps hold it until they run: ready.h; or -1 */
    int world, dev;          /* detached mounts */
    int proc, shm;           /* detached mounts that an app shares with its mutable pod, or -1 */
    struct ac_pairs sysctls; /* of a mutable pod itself */
    int host_trees[3];       /* fly: the host's /proc, /sys and /dev */
    int netns;               /* to begin in, or -1 */
    pid_t supervisor;        /* as its apps see it */
    bool loopback;           /* the network namespace is new and empty: bring lo up */
    bool own_net, own_users;
    bool of_kubernetes; /* It is a sandbox of `rkt cri`. */
    bool fly; /* the host's namespaces, but for a root of its own; nothing is restricted */
};

/* PID 1 of the pod. */
noreturn void supervisor_main(const struct inside *p);
/* Its first step: it ties its life to the parent's, and leaves the host's root for p->world. */
int supervisor_set_up(const struct inside *p, struct err *e);
/* An app, from its first moment to execve. ready: a pipe whose writing end is closed by each
 * process of ours that has given up its rights; none executes anything before all have. */
noreturn void app_main(const struct inside *p, uint32_t index, const int ready[2]);

/* These are the steps of app_main, which an app of a mutable pod takes in another order. */
struct confine app_confinement(const struct inside *p, uint32_t index);
/* in_users says that the caller is in the pod's user namespace. */
int app_set_oom_score(const struct settings *s, const struct app_limits *l, bool in_users,
                      struct err *e);
/* Changes to the app's root, puts its user into c, and connects its input and output. */
int app_enter(const struct inside *p, uint32_t index, struct confine *c, struct err *e);
/* Makes what app_enter would make in the root, so that the root can be read-only before that.
 * What cannot be made is left for app_enter to report. */
void app_make_mount_points(const struct plan_app *app);
/* Closes all but the standard descriptors and these, at most three, which get the next numbers. */
void app_keep_only(int *fds, int n);
/* Applies the masked and read-only paths of the app's options, before its root is entered. */
int mask_paths(const struct inside *p, const struct plan_app *app, struct err *e);

/* In the pod's user namespace, if it has one, the caller becomes its root. */
int inside_become_root(const struct inside *p, struct err *e);
/* The pod's own namespaces, as bits of enum own. */
unsigned inside_owns(const struct inside *p);
/* Tells the parent why there is no pod, and ends. */
noreturn void inside_fail(const struct inside *p, uint32_t app, const struct err *e);

/* /proc, /sys and /dev of all apps, below the working directory's root. */
int template_mount(const struct inside *p, struct err *e);
/* Mounts another /proc over that of all apps, with the same protection. It shows the PID namespace
 * of the caller, which has a mount namespace of its own. */
int template_renew_proc(const struct inside *p, struct err *e);
/* Namespaced kernel settings only: an image must not change the host's. -EPERM with its name. */
enum own { OWN_NET = 1, OWN_IPC = 2, OWN_UTS = 4 }; /* namespaces of the pod's own */
#define SYSCTL_DIR "/proc/sys"
/* dir is that directory, open, or AT_FDCWD if it can be reached by its path. */
int sysctl_set(int dir, const struct ac_pairs *sysctls, unsigned own, struct err *e);
bool sysctl_allowed(const char *name, unsigned own);

#endif
