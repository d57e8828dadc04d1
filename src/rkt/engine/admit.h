/*
 * admit: what each start of an app has to pass, whether `rkt run`, `rkt app` or a kubelet asks.
 */
#ifndef RKT_ENGINE_ADMIT_H
#define RKT_ENGINE_ADMIT_H

#include "rkt/pod/pod.h"

/* Checks the images of one app, or of all if app is NULL, against the trust policy, and then calls
 * runlog_start, whose lock the caller holds. Returns 0, ERR_NOT_TRUSTED or another failure. */
int admit_start(const struct rkt *r, const struct pod *p, const char *app, struct err *e);

#endif
