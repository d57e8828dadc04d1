/*
 * local: carries out local_rules.h. Watches only queue an object's path in the API. Its task reads
 * the object again, so nothing is cached and no decision rests on an old event.
 */
#ifndef CSI_LOCAL_H
#define CSI_LOCAL_H

#include "csi/csi.h"

/* Watches the node's volumes and, with the provisioner's certificate, all claims. */
int local_start(struct csi *csi, struct err *e);
void local_stop(struct csi *csi);

/* The `run` of the two queues. */
int local_reconcile_volume(struct task *t, struct arena *a, struct err *e);
int local_reconcile_claim(struct task *t, struct arena *a, struct err *e);

#endif
