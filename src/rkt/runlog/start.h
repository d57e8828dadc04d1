/*
 * start: puts apps into the log of what ran, before they start.
 *
 * Each app's line is synced, and then PCR 15 is extended by its hash. A crash can thus leave a line
 * that the PCR lacks, which the verifier recognizes, but never the reverse.
 */
#ifndef RKT_RUNLOG_START_H
#define RKT_RUNLOG_START_H

#include "rkt/pod/pod.h"
#include "auditlog/entry.h"

/* Logs one app of the pod, or all if app is NULL, as the configuration says. The caller holds a
 * lock under which the pod's manifest cannot change. It blocks on the disk and the TPM.
 *
 * This alone decides whether a failure prevents the start. It returns 0 if the apps may start, in
 * the mode "try" perhaps after a warning on stderr, ERR_UNAVAILABLE if they may not, or an error of
 * config_load. */
int runlog_start(const struct rkt *r, const struct pod *p, const char *app, struct err *e);
/* Logs and measures an entry of the kind RUNLOG_CONFIGURATION, with the same results. */
int runlog_record(const struct rkt *r, struct runlog_entry *entry, struct err *e);

#endif
