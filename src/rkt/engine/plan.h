/*
 * plan: what the engine has to do for a pod, out of its manifest. Pure.
 *
 * The manifest is complete when the engine gets it: the section `app` of each app is what holds.
 */
#ifndef RKT_ENGINE_PLAN_H
#define RKT_ENGINE_PLAN_H

#include "rkt/appc/app_options.h"
#include "rkt/appc/isolators.h"

#define PLAN_MOUNTS_MAX 1024 /* of one app: each costs a descriptor while the pod starts */
#define PLAN_CGROUPS    20   /* mounts of control groups; Linux has 15 controllers */
/* Room for mounts that are no volumes: these, resolv.conf, hosts, tmp and more. */
#define PLAN_FILES (PLAN_CGROUPS + 5)

#define CGROUP_V1_MAX 8
struct cgroup_set {           /* an app's control groups, open to be entered: see cgroup.h */
    int tasks[CGROUP_V1_MAX]; /* of version 1 */
    size_t n;
    int v2, v2_procs;                     /* folder and file of the group of version 2, or -1 */
    char *made[CGROUP_V1_MAX + 1];        /* their folders, to be removed after the app */
    size_t made_below[CGROUP_V1_MAX + 1]; /* the length of each one's hierarchy in its path */
    size_t nmade;
};

struct plan_mount {
    const struct ac_volume *volume; /* NULL: a file of the pod's own */
    const char *target;             /* absolute, in the app's root */
    bool read_only;
    bool shared; /* Mounts in it propagate to the host. */
    bool copied; /* It is a copy of a device node of the host. */
    int fd;      /* the detached mount, or -1 */
    char *place; /* where the target leads in the app's root; filled by the parent, or NULL */
};

struct plan_app {
    const char *name;
    const struct ac_app *app;
    struct app_limits limits;
    struct app_options options; /* All are zero unless the pod is mutable. */
    bool read_only;
    bool nodes_anywhere;      /* Only its control group decides which device nodes it can open. */
    bool file_caps;           /* as in struct confine */
    bool of_docker;           /* expects what Docker adds to every root */
    bool notifies;            /* says itself when it is ready */
    bool pid1;                /* It is process 1 of a PID namespace of its own. */
    int stop_signal;          /* asks it to end */
    uint64_t stop_timeout_ns; /* SIGKILL follows after this long. May be STOP_TIMEOUT_NONE. */
    struct plan_mount *mounts;
    size_t nmounts;
    char **env; /* "NAME=VALUE", NULL-terminated */

    /* Filled by the parent before the pod starts. */
    int hooks;    /* the socket of oci_hooks_start, or -1 */
    int root;     /* detached mount */
    int stdio[3]; /* what the app gets as 0, 1, 2 */
    struct cgroup_set cgroups;
    struct slice seccomp; /* struct sock_filter[], or empty */
};

struct plan {
    struct plan_app *apps;
    size_t n;
};

/* The number of "SIGINT", "INT", "2" or "SIGRTMIN+3", in either case; SIGTERM for NULL, and for
 * what is none. */
int plan_signal(const char *name);
/* One more variable, unless the app has its own idea of it: one of the few that only the engine
 * knows. value NULL: none. */
void plan_set_env(struct plan_app *app, const char *name, const char *value);
/* Everything lies in the arena or is borrowed from the manifest. lenient: isolators that are not
 * known or cannot be enforced are left out. -EINVAL with what does not fit; -EOPNOTSUPP. */
int plan_make(struct arena *a, const struct pod_manifest *m, bool lenient, struct plan *ret,
              struct err *e);
/* The same for one app, and for one of a mutable pod with its options. */
int plan_app(struct arena *a, const struct pod_manifest *m, const struct pod_app *pa, bool lenient,
             struct plan_app *ret, struct err *e);
int plan_mutable_app(struct arena *a, const struct pod_manifest *m, const struct pod_app *app,
                     bool lenient, struct plan_app *ret, struct err *e);

#endif
