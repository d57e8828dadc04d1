/*
 * rollout: which release a fleet is to run, how far each machine is, and whose turn comes next
 * (docs/components/update.md).
 *
 * The module is pure. The roll-out is the member "update" of the fleet's settings, and a machine's
 * progress is that of its record. All strings lie in the caller's arena, and none is NULL. What the
 * readers give is printable ASCII.
 */
#ifndef FLEET_ROLLOUT_H
#define FLEET_ROLLOUT_H

#include "fleet/core/roster.h"
#include "fleet/update/release.h"

#define ROLLOUT_SOURCE_MAX 1024
/* The limit on a failure's reason, which is part of the roster, once for each machine. */
#define ROLLOUT_REASON_MAX 200
/* The limit on machines that update at once. Their names go to every machine with each roster. */
#define ROLLOUT_PARALLEL_MAX 100
/* The limit in bytes on the list of skipped machines, which also goes to every machine. */
#define ROLLOUT_SKIP_MAX 4096
#define TRIAL_MAX_S      INT64_C(86400)

/*
 *   IDLE -> FETCHING -> STAGED -> ARMED -> TRIAL -> IDLE      A machine has its turn from ARMED on.
 *                                   \--------\----> FAILED
 */
enum update_phase {
    UPDATE_UNSUPPORTED, /* The machine has not booted a release, or has not said so yet. */
    UPDATE_IDLE,
    UPDATE_FETCHING,
    UPDATE_STAGED, /* The other slot has the release. */
    UPDATE_ARMED,  /* The next boot starts the other slot, once. */
    UPDATE_TRIAL,
    UPDATE_FAILED,    /* The machine has fallen back to its old release. */
    UPDATE_ELSEWHERE, /* The firmware or a person has started the slot that is not the kept one. */
    UPDATE_PHASES
};
extern const char *const update_phase_names[UPDATE_PHASES];

struct update_progress {
    enum update_phase phase;
    /* The name and the digest of the release that the machine runs. */
    const char *release, *digest;
    const char *rollout; /* The id of the roll-out that the phase belongs to, or "". */
    const char *reason;  /* Why the update has failed or is stuck, or "". */
};

enum rollout_state { ROLLOUT_NONE, ROLLOUT_RUNNING, ROLLOUT_STOPPED, ROLLOUT_DONE, ROLLOUT_STATES };
extern const char *const rollout_state_names[ROLLOUT_STATES];

struct rollout {
    enum rollout_state state;
    /* Each `stead update start` makes a new id, so that an old failure does not count. */
    const char *id;
    const char *source; /* The URL or path of the release's directory. */
    const char *release, *digest;
    struct release_measurements measurements;
    int64_t parallel, trial_s;
    const char *turns[ROLLOUT_PARALLEL_MAX];
    size_t n_turns;
    const char *reason; /* Why the roll-out has stopped by itself, or "". */
    const char *skip; /* The names of the machines that the roll-out leaves out, between commas. */
    const char *signer; /* As in struct release. */
};

/* obj may be NULL. What cannot be read has the phase UPDATE_UNSUPPORTED. */
struct update_progress update_progress_read(struct arena *a, const struct json *obj);
/* A stored phase that this release does not know is UPDATE_TRIAL, for which a roll-out waits. */
struct update_progress update_progress_of(struct arena *a, const struct machine *m);
struct json *update_progress_json(struct arena *a, const struct update_progress *p);

/* Without a roll-out, the state is ROLLOUT_NONE. Returns 0 or ERR_MALFORMED. */
int rollout_read(struct arena *a, const struct settings *s, struct rollout *ret, struct err *e);
/* Stores the roll-out in settings that were read from JSON. Returns whether that has changed
 * them. */
bool rollout_write(struct arena *a, const struct rollout *r, struct settings *s);

bool rollout_has_turn(const struct rollout *r, const char *name);
/* Whether the machine runs the roll-out's release, and would after a reboot. */
bool rollout_has_reached(const struct rollout *r, const struct update_progress *p);
/* Whether the roll-out has yet to update the machine, whose progress is p. */
bool rollout_concerns(const struct rollout *r, const struct machine *m,
                      const struct update_progress *p);
/* Ends the turns that are over, and the roll-out itself at a failure or when no machine is left.
 * Returns the machine that may have the next turn, or NULL. Servers come first, one at a time. */
const struct machine *rollout_advance(struct arena *a, struct rollout *r,
                                      const struct roster *roster);

#endif
