/*
 * event: what the processes inside a pod tell the parent, one datagram each.
 *
 * The parent believes nothing in them but numbers within their ranges and text it prints: should a
 * pod's code ever get hold of the socket, it can only lie about itself.
 */
#ifndef RKT_ENGINE_EVENT_H
#define RKT_ENGINE_EVENT_H

#include "base/err.h"

enum event_kind {
    EVENT_STARTED,  /* value: the app's process, as the pod counts; pid: as the reader counts */
    EVENT_EXITED,   /* value: its exit code, 128 + signal */
    EVENT_FAILED,   /* the pod could not be set up: text */
    EVENT_TERMINAL, /* fd: the master side of an app's terminal */
    EVENT_OVERDUE,  /* The app has not ended within its time limit, and is being killed. */
    EVENT_READY,    /* The supervisor of a mutable pod has given up its privileges. */
    EVENT_OOM,      /* The kernel of a virtual machine has killed a process of the app. */
    EVENT_CONTROL = 100, /* This one comes from the host: control.h. */
};
#define EVENT_POD UINT32_MAX /* as app: it concerns the pod */

struct event {
    enum event_kind kind;
    uint32_t app; /* index */
    int32_t value;
    char text[ERR_MSG_MAX];
};

/* pid: a process of the sender's namespace to tell of, or 0. fd: passed along, or -1; the sender
 * keeps its own. 0 or a negated errno. */
int event_send(int sock, const struct event *ev, pid_t pid, int fd);
/* 1 with an event (its text NUL-terminated; *ret_pid the process in the reader's namespace or 0;
 * *ret_fd -1 or a descriptor that is the caller's), 0 when all senders are gone, -EAGAIN, or a
 * negated errno. */
int event_receive(int sock, struct event *ret, pid_t *ret_pid, int *ret_fd);

#endif
