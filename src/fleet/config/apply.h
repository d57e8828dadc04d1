/*
 * apply: brings a service's settings to the machines whose files differ, one trial after the other.
 *
 * A change is stored only after all of them have kept it, so no machine joins with a value that has
 * failed. No progress is recorded, because the machines' files show it.
 */
#ifndef FLEET_CONFIG_APPLY_H
#define FLEET_CONFIG_APPLY_H

#include "fleet/config/keys.h"
#include "fleet/update/rolling.h"

/* Rolls out a checked change of a service's key and stores it, or with NULL rolls out all stored
 * settings. Of the options, skip, timeout_s and dry_run count. Returns the number of restarts, or a
 * failure. */
int config_apply(struct fleet *f, const struct config_change *change, const struct rolling *options,
                 struct err *e);

#endif
