/*
 * parent: the pod as seen from the host while it runs.
 */
#ifndef RKT_ENGINE_PARENT_H
#define RKT_ENGINE_PARENT_H

#include "rkt/engine/console.h"
#include "rkt/engine/inside.h"
#include "rkt/engine/output.h"

struct watched_app {
    const struct plan_app *plan;
    struct output output;
    struct stream streams[2];
    int pipes[2]; /* reading ends of its stdout and stderr; -1: closed, or a terminal */
    int code;     /* -1: runs */
    int stopped;  /* its code when it ends because it was told to */
    int notices;  /* where it says that it is ready (ready.h), or -1 */
    bool overdue; /* It was killed because it had not ended within its time limit. */
    bool oom;     /* EVENT_OOM has come. */
    bool awaited; /* it has not said so yet */
};
struct parent {
    struct watched_app *apps;
    size_t n;
    int podfd;
    pid_t supervisor;
    int events;
    int signals;
    int up;                 /* ready.h; -1: nobody waits for it */
    bool some_cannot;       /* run: an app has said so there */
    size_t awaited;         /* until the pod is ready: the end of `up`, and apps that say so */
    int exit_code;          /* of the first app that failed; 0 until then */
    struct console console; /* of an interactive app */
    bool wants_terminal;    /* the app will send its terminal */
    bool remote_apps;       /* The supervisor passes signals on to them. */
    bool failed;            /* the pod could not be set up */
    bool asked;             /* to end */
    bool stops;             /* by SIGTERM: as whoever runs it wants it, so that is no failure */
};

/* Follows the pod to its end: writes logs and states, passes on signals. The pod's exit code. */
int parent_watch(struct parent *p);
/* Sends the signal to each app that still runs. */
void parent_signal_apps(const struct parent *p, int signal);

#endif
