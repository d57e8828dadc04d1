/*
 * time_floor: a time that this server knows to have passed, so that a clock that is set back
 * revives no expired release.
 *
 * The floor holds for one policy. So after a clock was wrongly ahead, applying a policy resets it.
 */
#ifndef FLEET_TIME_FLOOR_H
#define FLEET_TIME_FLOOR_H

#include "fleet/fleet.h"

#define TIME_FLOOR_FILE STATE_DIR "/time-floor.json"

/* Returns the floor in seconds since 1970, or 0 if there is none for the fleet's policy. */
int64_t time_floor_read(struct fleet *f);
/* Raises the floor to a time that the clock has not been behind for wait_ms, so a brief jump ahead
 * leaves no trace. now_ms is monotonic. It keeps state between calls, so only the thread of the
 * rounds may call it. Returns 0 or a failure of the file. */
int time_floor_step(struct fleet *f, uint64_t now_ms, uint64_t wait_ms, struct err *e);

#endif
