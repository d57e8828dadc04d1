/*
 * record: what others read of a pod that runs or ran: small files in its folder
 * (docs/formats/rkt-pod.md).
 *
 * Nobody can be told of a failure to write them but by a line on stderr; the pod runs on.
 */
#ifndef RKT_ENGINE_RECORD_H
#define RKT_ENGINE_RECORD_H

#include <sys/types.h>

#include "base/err.h"
#include "base/util.h"

/* This process: at once, so that a start that hangs can be stopped. Then the pod's first. */
void record_parent(int podfd);
void record_pod(int podfd, pid_t supervisor);
/* The status with which `rkt run` ends. It is 0 after a stop, whatever the apps' codes are. */
void record_pod_exited(int podfd, int status);
void record_started(int podfd, const char *app, pid_t pid);
void record_exited(int podfd, const char *app, int code);
/* In a mutable pod only the exit code says that an app has ended. So its file is made before the
 * app starts, and takes the code also when the disk is full. Returns 0 or a negated errno. */
int record_reserve(int podfd, const char *app, struct err *e);
void record_exited_reserved(int podfd, const char *app, int code);
/* Why the app was killed, in a word that `rkt status` shows. It is written before the code. */
void record_reason(int podfd, const char *app, const char *reason);
/* Removes what an earlier run of the app has recorded. */
void record_forget(int podfd, const char *app);

/* Whether the app's exit code is in the working directory. */
bool record_has_exited(const char *app);
/* The process in such a file of the working directory, or -ENOENT. */
pid_t record_read(const char *path);
pid_t record_read_app(const char *app);

#endif
