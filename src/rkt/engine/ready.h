/*
 * ready: tells the service manager when the pod's apps run, and when they are told to end.
 *
 * Each app holds the writing end of a pipe until it executes its program. Who cannot writes a byte.
 * So the end of the pipe says that all of them run, however long handlers before their start took.
 * An app that knows better when it is ready gets a socket of its own, never the manager's, and is
 * waited for.
 *
 * Only READY=1 counts on that socket. A fly app gets none, and rkt warns.
 */
#ifndef RKT_ENGINE_READY_H
#define RKT_ENGINE_READY_H

#include <sys/types.h>

#include "base/err.h"

/* Opens the pipe if somebody wants to be told (base/notify.h); else both ends are -1. What this
 * process starts from now on does not learn whom: it is not the service. */
int ready_open(int *ret_read, int *ret_write, struct err *e);
/* Reads what there is; *all becomes false when an app cannot run. True when there will be no more.
 */
bool ready_read(int fd, bool *all);
/* The pipe also ends when its holder is killed. This tells whether that has happened to a child
 * that has not been waited for. stays: it executes no program itself, but forks the app's. */
bool ready_was_killed(pid_t child, bool stays);
/* Makes an app's socket in the pod's /dev, given as a descriptor; any user may send to it. Its
 * descriptor, or a negated errno. */
int ready_listen(int dev, const char *name, struct err *e);
/* Takes what an app has sent there, without waiting. Whether a line of it was NOTIFY_READY. */
bool ready_heard(int fd);
/* Says that the pod is up, or that it ends, if somebody wants to be told. */
void ready_tell(void);
void ready_tell_stopping(void);

#endif
