/*
 * exec: runs a CNI plugin as the specification says: what to do in the environment, the network's
 * configuration on stdin, the answer or an error as JSON on stdout.
 *
 * The engine runs the plugins of a network by it, and these run those that hand out addresses.
 */
#ifndef RKT_NET_EXEC_H
#define RKT_NET_EXEC_H

#include <limits.h>

#include "wire/json/json.h"

#define CNI_ANSWER_MAX (256 << 10) /* bytes; real ones have less than one KiB */
#define CNI_WAIT_MS    60000       /* for one plugin; dhcp, the slowest, gives up sooner */

/* A plugin goes on when who started it is killed. A descriptor with a lock, which it and its own
 * children keep open, tells others that something is still being made. */
#define CNI_LOCK_FD 3

struct cni_call {
    const char *command; /* "ADD", "DEL", "CHECK" */
    const char *id;      /* of the pod */
    const char *netns;   /* its path; "" when it is gone (DEL) */
    const char *ifname;
    const char *args;
    const char *path; /* where plugins lie: folders with ':' between them */
    int lock;         /* goes along as CNI_LOCK_FD; -1: none */
    unsigned wait_ms; /* until the plugin is killed; 0: CNI_WAIT_MS */
    bool ending;      /* DEL: the namespace goes right after, with the interfaces in it; removing
                         one by itself takes 20 ms. Only our plugins know: CNI_NETNS_ENDS=1 */
};

/* The first folder of path that has the program. -ENOENT with the words of upstream. */
int cni_find(const char *path, const char *type, char ret[static PATH_MAX], struct err *e);
/* Runs it and waits. ret: what it answered, NULL for nothing; its text lies in the arena. A failure
 * of the plugin is ERR_UNAVAILABLE with its message and details; so is one that takes too long. The
 * rest of the environment, and stderr, are ours; no other descriptor but the lock goes along. */
int cni_exec(struct arena *a, const char *program, const struct cni_call *call, struct slice conf,
             struct json **ret, struct err *e);

#endif
