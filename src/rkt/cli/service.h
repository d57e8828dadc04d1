/*
 * service: the pods of `rkt run --service=NAME`, which a service manager starts again and again.
 *
 * Each is marked as a service's. A start removes the earlier pods that have both the mark and the
 * name, except the last one that ran and the last one that failed. No other pod is touched.
 */
#ifndef RKT_CLI_SERVICE_H
#define RKT_CLI_SERVICE_H

#include "rkt/pod/pod.h"

/* Marks a pod that is being prepared. Returns 0 or a negated errno. */
int service_mark(const struct pod *p, struct err *e);

/* Removes the service's earlier pods, and releases the addresses and cgroups of the two that stay.
 * What cannot be read or removed is reported with cli_note and left, so that the service starts. */
void service_remove_old_pods(const struct rkt *r, const char *name);

#endif
