/*
 * fetch: a machine that was off takes the settings of `stead config` that it has missed.
 *
 * It does so once after a boot, as a trial (trial.h) that it confirms itself unless it has got
 * worse (regression.h). It needs no turn, because the others already run with those settings, and
 * did without this machine until a moment ago. A skipped machine that keeps running is left alone.
 * So are etcd and vault, whose restart needs a turn.
 */
#ifndef FLEET_CONFIG_FETCH_H
#define FLEET_CONFIG_FETCH_H

#include "fleet/fleet.h"

/* This file exists once the agent has looked for missed settings in any boot. Without it, a new
 * release has just started. */
#define CONFIG_LOOKED_FILE STATE_DIR "/settings-fetched"

/* A step of a round that has just read the roster. Returns 0, or a failure of trial.h or locks.h.
 */
int config_fetch_if_due(struct fleet *f, struct err *e);

#endif
