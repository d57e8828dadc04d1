/*
 * engine: runs a prepared pod. The program rkt-stage1, behind upstream's contract for engines.
 *
 *     rkt-stage1 run [flags] UUID       the pod's parent: exits with the pod's code
 *     rkt-stage1 enter --pid=N --appname=A -- CMD...
 *     rkt-stage1 stop [--force | --timeout=DURATION] UUID
 *     rkt-stage1 kill --signal=N [--appname=A] UUID
 *     rkt-stage1 gc UUID                after the pod's end, however it ended
 *     rkt-stage1 fly UUID               one app, in a root of its own and nothing else
 *
 * Working directory: the pod's folder. Its lock comes as an open descriptor named by RKT_LOCK_FD
 * and is held until the pod is gone. What it reads and writes there: docs/formats/rkt-pod.md.
 *
 *     parent            on the host: makes the mounts, keeps the logs, passes on signals
 *      └─ supervisor    PID 1 of the pod: starts the apps, reaps, tells how they ended
 *          └─ apps      each in its own mount namespace, root and control groups
 *
 * The parent opens everything that comes from the host as detached mounts, which the others only
 * attach: neither they nor the apps ever see the host's file system. No process that runs a pod's
 * code can reach one that has more rights than it.
 */
#ifndef RKT_ENGINE_ENGINE_H
#define RKT_ENGINE_ENGINE_H

#include "base/err.h"

#define EXIT_ENGINE      254 /* the pod could not be run: rkt's own failure */
#define EXIT_EXEC        203 /* an app's program could not be executed: systemd's EXIT_EXEC */
#define APP_UNKNOWN_CODE 255 /* an app whose end nobody saw */

/* `stop --timeout` sends SIGTERM by sigqueue(3), with the milliseconds as its value. This value
 * means that there is no limit. */
#define STOP_MS_NONE (-1)

/* With --report, `enter` gets a pipe as this descriptor. It writes a NUL byte there when the
 * command's process exists, and the reason, in place of a message on stderr, if the command cannot
 * be executed. So the exit status is the command's only if the pipe holds just that byte. */
#define ENTER_REPORT_FD 3

/* The flags of `run`, which are the contract's (interface version 6), and ours at its end. */
struct settings {
    bool debug, interactive, is_mutable;
    char **nets;         /* of --net, NULL-terminated; NULL: "default" */
    char *private_users; /* "SHIFT:COUNT", or "" */
    char *mds_token, *local_config;
    char *hostname;      /* "": "rkt-UUID" */
    char *dns_conf_mode; /* what it asks for lies in the pod's folder already */
    int ipc;             /* of enum ipc */
    bool no_capability_limits, no_path_limits, no_seccomp;
    bool best_effort_limits; /* a limit this machine cannot enforce is said and left out */
    bool force;              /* stop */
    char *timeout;           /* stop */
    uint64_t signal;         /* kill */
    uint64_t pid;            /* enter */
    bool as_app;             /* enter */
    bool from_host;          /* enter */
    bool reports;            /* enter */
    char *appname;
};
enum ipc { IPC_AUTO, IPC_PRIVATE, IPC_PARENT };

/* The verbs. The exit status, or a negative code with e set. */
int engine_run(const struct settings *s, const char *uuid, struct err *e);
int engine_fly(const struct settings *s, const char *uuid, struct err *e);
int engine_enter(const struct settings *s, char **argv, struct err *e);
int engine_stop(const struct settings *s, const char *uuid, struct err *e);
int engine_kill(const struct settings *s, const char *uuid, struct err *e);
int engine_gc(const struct settings *s, const char *uuid, struct err *e);

#endif
