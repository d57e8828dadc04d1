/*
 * window: the maintenance window, in which reboots, upgrades and updates may begin. It is pure.
 *
 * Its times are UTC, so that all machines agree whatever their time zones are.
 */
#ifndef FLEET_WINDOW_H
#define FLEET_WINDOW_H

#include "fleet/core/roster.h"

#define WINDOW_KEY "maintenance-window"

struct window {
    unsigned days;   /* A bit for each day on which it opens. Bit 0 is Sunday. */
    int64_t start_s; /* The time since midnight. */
    int64_t length_s;
};

/* Parses "[DAYS] HH:MM LENGTH", where DAYS is "daily" or a list such as "Mon-Wed,Sat". Returns 0 or
 * ERR_USAGE. */
int window_parse(const char *text, struct window *ret, struct err *e);
/* Returns the seconds from a Unix time until the window opens, or 0 if it is open. */
int64_t window_wait_s(const struct window *w, int64_t now_s);
/* Decides whether maintenance may begin on a machine of that role. Returns 0, also in a fleet
 * without a window, or ERR_CONFIG if the window is closed or cannot be read. */
int window_check_open(struct arena *a, const struct settings *s, enum role role, int64_t now_s,
                      struct err *e);

#endif
