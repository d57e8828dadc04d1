/*
 * log_copier: each server of a trusted fleet copies the logs of all machines, its own included, to
 * COPIES_DIR (docs/reference/trust.md).
 *
 * It keeps the times of the challenges, but has its own threads, so a long log delays no verdict.
 * A machine that the policy refuses is copied too, since its log is the one that will be read.
 */
#ifndef FLEET_LOG_COPIER_H
#define FLEET_LOG_COPIER_H

#include "fleet/fleet.h"

/* Copies the logs that are due, or all of them. A machine's failure goes into its record. Returns
 * 0, or a failure of this server's files. */
int log_copier_run(struct fleet *f, bool all, struct err *e);
/* Takes the last lines of a machine that is about to be removed, within a few seconds and as far as
 * it can. Returns 0, or ERR_UNAVAILABLE if that is a server whose copies this one may still need.
 */
int log_copier_before_removal(struct fleet *f, const struct machine *m, struct err *e);
/* Starts log_copier_run in the background if it is due. Only the thread of the rounds may call it.
 * Returns 0 or a negated errno. */
int log_copier_step(struct fleet *f, struct err *e);
/* Returns a sentence if this server's copying is refused or lags, or NULL. */
const char *log_copier_warning(struct fleet *f);

#endif
