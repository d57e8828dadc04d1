/*
 * baseline: what worked on this machine before a restart, in a file that survives a reboot.
 *
 * It counts from the moment that one of the fleet's services starts anew, until regression.h has
 * once found nothing.
 */
#ifndef FLEET_BASELINE_H
#define FLEET_BASELINE_H

#include "fleet/fleet.h"

#define BASELINE_FILE STATE_DIR "/baseline.json"

/* Replaces the baseline by what works now, unless it counts and this machine falls short of it.
 * Returns 0 or a negated errno. */
int baseline_record(struct fleet *f, struct err *e);
/* Returns 0 if no baseline counts, or if this machine is as well as it was then. Otherwise it
 * returns ERR_UNAVAILABLE, or the failure to read the file. */
int baseline_check(struct fleet *f, struct err *e);
/* Does baseline_check once an hour, for the agent's rounds. Nobody may ask after an upgrade, and a
 * much later fault must not be blamed on that. */
void baseline_remove_if_due(struct fleet *f);

#endif
