/*
 * run_internal: a pod on its way from folder to processes, shared by the files of run.
 */
#ifndef RKT_ENGINE_RUN_INTERNAL_H
#define RKT_ENGINE_RUN_INTERNAL_H

#include "base/clock.h"
#include "rkt/engine/cgroup.h"
#include "rkt/engine/inside.h"
#include "rkt/engine/parent.h"
#include "rkt/engine/users.h"
#include "rkt/net/info.h"

/* The time that a guest has, beyond an app's own, to deliver its last output and its status. */
#define REMOTE_STOP_GRACE_NS (10 * NS_PER_S)

struct run;

/* A pod in a virtual machine is run twice: on the host with another supervisor, and in the guest
 * with another parent. Each hook may be NULL. */
struct run_hooks {
    /* Is called when the network, the mounts and the pipes are open, before any process starts. */
    int (*opened)(struct run *run, struct err *e);
    /* Replaces supervisor_main, and returns its exit status. The apps then run elsewhere, and get
     * no control groups here. */
    int (*supervisor)(struct run *run);
    /* Replaces parent_watch. */
    int (*watch)(struct run *run);
    /* A monitor calls these three. The first replaces launch_app. Its process stands in for the
     * app, and passes on the value of a queued SIGRTMIN as a signal. */
    pid_t (*launch)(struct run *run, int supervisor, struct err *e);
    /* Replaces cgroup_update. */
    int (*update)(struct run *run, const struct plan_app *app, struct err *e);
    /* Is called before the exit code is written, also if the app has not started. The parent calls
     * it for a monitor that was killed. */
    void (*ended)(struct run *run);
    void *ctx;
};

struct run {
    struct run_hooks hooks;
    const struct settings *settings;
    const char *title; /* what `ps` shows of the parent */
    const char *uuid;
    struct arena arena;
    struct pod_manifest manifest;
    struct users users;
    int users_ns;          /* The pod's user namespace, or -1. */
    int users_net;         /* An empty network namespace that belongs to it, or -1. */
    struct net_info *nets; /* The pod's networks, once they are up. */
    size_t nnets;
    char *metadata_url; /* for the apps, or NULL */
    struct cgroup_place cgroups;
    struct inside inside;
    struct parent parent;
    int events; /* the pod's side of the socket */
};

/* As engine_run. */
int run_with_hooks(const struct settings *s, const char *uuid, struct run_hooks hooks,
                   struct err *e);

/* Opens what the apps need from the host, and makes their control groups. */
int run_open_apps(struct run *run, struct err *e);
/* The same for the one app in run->inside of a mutable pod, whose input and output are open. */
int run_open_later_app(struct run *run, struct err *e);
/* Closes the parent's copies of what only the pod needs, which would keep file systems busy. */
void run_close_apps(struct run *run);

/* Whether the pod gets networks from plugins, rather than none or the host's. */
bool run_network_is_own(const struct run *run);
/* Chooses the pod's network and makes what it needs; takes it away. */
int run_network_up(struct run *run, struct err *e);
int run_network_down(int podfd, const char *uuid, struct err *e);
/* The same at the pod's end, in less time; gc does the rest. */
int run_network_leave(struct run *run, struct err *e);
/* Warns if the host's firewall will drop what the pod sends to other machines. */
void run_network_check_firewall(struct run *run);

#endif
