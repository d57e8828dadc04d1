/*
 * machines: what the name of a machine stands for, and on which machines a drill may cause faults.
 * Pure.
 */
#ifndef DRILL_MACHINES_H
#define DRILL_MACHINES_H

#include "drill/experiment/document.h"

#define ROSTER_PATH "/var/lib/stead-fleet/roster.json"

struct roster {
    const struct json *machines; /* Each has "name" and "address". NULL outside a fleet. */
    const char *self;            /* The name of the machine that we run on, or NULL. */
    const char *unreadable;      /* Why this user may not read the roster, or NULL. */
};

struct machine {
    const char *name;   /* As it was written. */
    const char *target; /* Where the runner is started: local:// or ssh://… */
};

struct machines {
    struct machine *items;
    size_t n;
};

/* A name of the roster stands for its address, or for local:// if it is ours. Outside a fleet any
 * name is a host for ssh. local:// and ssh://… stand for themselves. Returns 0 or ERR_CONFIG. */
int machine_resolve(struct arena *a, const struct roster *roster, const char *name,
                    struct machine *ret, struct err *e);

/* Resolves a list of names, or a text with commas between them. Returns 0 or ERR_CONFIG. */
int machines_resolve(struct arena *a, const struct roster *roster, const struct json *names,
                     struct machines *ret, struct err *e);

/* Returns the address of a machine of the roster, an IP address as it is, or else NULL. */
const char *machine_address(struct arena *a, const struct roster *roster, const char *name);

/* Decides whether a fault may be caused on m. Returns 0, or ERR_CONFIG if m's target is that of
 * none of the machines that the experiment names. */
int machines_permit(const struct machines *named, const struct machine *m, struct err *e);

#endif
