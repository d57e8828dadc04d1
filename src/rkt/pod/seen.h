/*
 * seen: what a pod's folder tells about its life, for those who look from outside.
 *
 * Nothing here needs the lock: every file is written once and whole, or its absence means "not
 * yet". What an image or an app could have written is bounded and checked.
 */
#ifndef RKT_POD_SEEN_H
#define RKT_POD_SEEN_H

#include <sys/types.h>

#include "rkt/appc/types.h"
#include "rkt/pod/pod.h"

/* Nanoseconds since 1970; 0: not known, not yet. */
uint64_t pod_created_ns(const struct pod *p);
uint64_t pod_started_ns(const struct pod *p);
uint64_t pod_app_added_ns(const struct pod *p, const char *app);
/* This is when it was moved to a garbage directory. */
uint64_t pod_gc_marked_ns(const struct pod *p);

/* As pod_read_manifest, but the manifest is zeroed if a pod in this state need not have one. */
int pod_manifest_seen(const struct pod *p, struct arena *a, struct pod_manifest *ret,
                      struct err *e);

/* The pod's PID 1, or -ENOENT when it has not started. */
pid_t pod_pid(const struct pod *p);
/* The same for its process on the host. */
pid_t pod_parent_pid(const struct pod *p);
/* The same for an app's process. The number stays when the app has exited. */
pid_t pod_app_pid(const struct pod *p, const char *app);

#define APP_REASON_MAX 32 /* A reason is a word or two, and a NUL. */

struct app_seen {
    uint64_t started_ns, finished_ns; /* 0: not yet */
    bool exited;
    int code;                    /* when exited */
    char reason[APP_REASON_MAX]; /* Why it was killed: "out-of-memory", "stop-timeout",
                                    "start-failed" or "". */
};
/* Returns 0, or a negated errno if the app's state cannot be read. */
int pod_app_seen(const struct pod *p, const char *app, struct app_seen *ret, struct err *e);

#endif
