/*
 * level: what a fleet does that its earlier releases did not. The module is pure.
 *
 * A fleet that release 0.3 or 0.4 has founded has level 0, and a new one has LEVEL_NEWEST. Only
 * `stead upgrade` raises a level, and nothing lowers it. New defaults, and state that an earlier
 * release cannot read, wait for their level, so the packages can be rolled back until then.
 *
 * To add a level, give it a name here and rows in level.c, and describe it in
 * docs/guides/upgrading.md. debian/rules reads LEVEL_NEWEST from this file.
 */
#ifndef FLEET_LEVEL_H
#define FLEET_LEVEL_H

#include "fleet/core/text.h"

#define LEVEL_CANARIES      1 /* The agents store a secret and a name for the probes. */
#define LEVEL_HOST_OWNERS   1 /* In a new cluster, a host name belongs to one namespace. */
#define LEVEL_POLICY_FIELDS 1 /* A trust policy may have the fields that trust/trusted.c lists. */
#define LEVEL_NEXT_VOLUME   1 /* A pinned volume can have a successor. */
#define LEVEL_AUDIT_LEDGER  1 /* A trusted fleet rotates rkt's logs, and backs up the copies. */
#define LEVEL_SUSPENDS_ONE  1 /* One failing machine is suspended in a fleet of any size. */
#define LEVEL_BACKUP_KEY    1 /* No backup leaves a trusted fleet before backup-key is set. */
#define LEVEL_NEWEST        1

/* What decides whether a change concerns a fleet. */
enum level_fact {
    LEVEL_HAS_SKYDNS = 1 << 0,
    LEVEL_HAS_VULCAND = 1 << 1,
    LEVEL_SUSPENDS = 1 << 2,
    LEVEL_IS_TRUSTED = 1 << 3,
};

/* Returns a line for each change between that level and the newest, for a fleet with these facts.
 * Each line ends with a newline. The result is "" if there is no higher level. */
const char *level_changes(struct arena *a, int64_t level, unsigned facts);
/* Returns NULL if a machine that reports this version knows the levels of the program that has
 * own_version, or else why that is not certain. The version may be any bytes. */
const char *level_obstacle(struct arena *a, struct slice version, const char *own_version);

#endif
