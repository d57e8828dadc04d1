/*
 * routes_move: the requests of `stead move`.
 */
#ifndef FLEET_ROUTES_MOVE_H
#define FLEET_ROUTES_MOVE_H

#include "fleet/agent/routes.h"

/* /v1/move calls move_register for the caller with "address" and "dry_run", and returns the roster.
 */
int move_serve(struct fleet *f, const struct request *rq, struct json **ret, struct err *e);
/* /v1/moved writes the calling server's "address" into this machine's copy of the roster. */
int move_serve_notice(struct fleet *f, const struct request *rq, struct json **ret, struct err *e);

#endif
