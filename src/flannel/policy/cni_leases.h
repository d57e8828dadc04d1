/*
 * cni_leases: finds the pods of this host that are not Kubernetes', such as those of `rkt run`.
 *
 * The plugin host-local writes a pod's id to DIR/networks/NAME/ADDRESS. Before that, the plugin
 * flannel has saved its delegate's configuration as DIR/flannel/ID. Kubernetes' pods are those
 * whose delegate has "kubernetes": true.
 */
#ifndef FLANNEL_POLICY_CNI_LEASES_H
#define FLANNEL_POLICY_CNI_LEASES_H

#include "base/buf.h"
#include "flannel/model/network.h"

/* Appends their addresses as they are on the wire. Returns 0, or a negative code if some may be
 * missing. */
int cni_leases_of_others(const char *dir, struct buf out[static FAMILIES], struct err *e);

#endif
