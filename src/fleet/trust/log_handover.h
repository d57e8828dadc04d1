/*
 * log_handover: begins a new log of rkt on a machine whose TPM was replaced.
 *
 * A TPM cannot continue another TPM's log. But rkt does not know of the change, and has written the
 * starts of this boot into the old log, which no server copies any more.
 */
#ifndef FLEET_LOG_HANDOVER_H
#define FLEET_LOG_HANDOVER_H

#include "fleet/fleet.h"

/* Renames rkt's log to RUNLOG_FILE.TIME, and logs again what the new TPM has measured into it, with
 * the original times. The caller has no connection to the TPM. Returns 0 or a failure. */
int log_handover(struct fleet *f, struct err *e);

#endif
