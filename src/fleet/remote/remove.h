/*
 * remove: `stead remove` for a person who is logged in.
 */
#ifndef FLEET_REMOTE_REMOVE_H
#define FLEET_REMOTE_REMOVE_H

#include "fleet/agent/routes.h"

/* Both take a "machine" and "force". The first only checks that it could be removed. */
route_handler remove_serve_check, remove_serve;
/* Has another server than that machine remove it, and prints the result. Returns 0 or a failure of
 * session.h. */
int remove_remotely(struct fleet *f, const char *name, bool force, bool dry_run, struct err *e);

#endif
