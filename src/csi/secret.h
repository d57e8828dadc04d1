/*
 * secret: the task of a volume of vault, which fills it and keeps it valid.
 *
 * A volume exists as long as its target is mounted. The task mounts one only for a call that waits,
 * and otherwise revokes what an unmounted one has left. Each version of a dynamic secret has its
 * own token, so that a token's maximum lifetime is handled like the secret's.
 */
#ifndef CSI_SECRET_H
#define CSI_SECRET_H

#include "csi/queue.h"

/* The key is the volume's ID. The task finishes when nothing is mounted or left to revoke. */
int secret_reconcile(struct task *t, struct arena *a, struct err *e);

#endif
