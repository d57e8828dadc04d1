/*
 * visit: a command beside an app, from `rkt enter`'s side to execve.
 */
#ifndef RKT_ENGINE_VISIT_H
#define RKT_ENGINE_VISIT_H

#include <stdnoreturn.h>

#include "rkt/engine/plan.h"

/* A command beside an app gets what the app has: namespaces, control groups, capabilities, seccomp
 * filter and environment. Upstream's got none of the last four, which made every `rkt enter` a way
 * out for the pod (CVE-2019-10144, -10145, -10147). */
struct visit {
    const struct plan_app *app;
    const char *const *argv;
    pid_t rkt;  /* who enters: our parent, as long as it lives */
    int target; /* pidfd of the app's process */
    int pid_ns; /* the app's PID namespace */
    int events, stdio[3];
    int report;  /* ENTER_REPORT_FD or -1 */
    int program; /* A sealed copy of a program of the host, or -1 for one in the pod. */
    struct cgroup_set cgroups;
    uint64_t caps_max;
    bool own_users;
    /* The command has the app's user, groups and working directory, and not root's. SIGTERM to rkt
     * kills its process group, and rkt exits after the command. */
    bool as_app;
};

/* In a new process, which is in the app's control groups: runs the command, and ends with its code.
 * The command ends when our parent does. */
noreturn void visit_main(const struct visit *v);
/* Says why there is no command, and ends. */
noreturn void visit_fail(int report, const struct err *e);

#endif
