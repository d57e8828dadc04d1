/*
 * delete: the end of a pod.
 */
#ifndef RKT_CLI_DELETE_H
#define RKT_CLI_DELETE_H

#include "rkt/pod/pod.h"

/* Moves the pod to garbage of that state, after taking its lock. 0; -EBUSY: somebody has it;
 * -ENOENT: another was faster. The rest is told by cli_note. */
int pod_discard(const struct rkt *r, struct pod *p, enum pod_state to);
/* Locks a pod that nobody uses, and moves it to garbage unless it is there. Returns as pod_discard
 * does. */
int pod_take_for_removal(const struct rkt *r, struct pod *p);
/* Removes a locked pod in one of the garbage folders: first what it left elsewhere (its engine does
 * that), then its folder. 0, or negative and told by cli_note: then it stays, to be tried again. */
int pod_delete(const struct rkt *r, struct pod *p);
/* Releases the addresses, ports and cgroups of a pod that has exited. Its directory stays. */
void pod_release(const struct rkt *r, const char *uuid);
/* Pods whose engine was killed still have their addresses, and ports of the host lead to them.
 * Takes that away, as gc would later, so that one of them can be started anew at once. */
void pods_free_networks(const struct rkt *r);

#endif
