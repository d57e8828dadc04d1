/*
 * remove: a server's part of `stead remove`, for a person who is logged in.
 */
#ifndef FLEET_REMOVE_H
#define FLEET_REMOVE_H

#include "fleet/agent/routes.h"

/* Both take a "machine" and "force", and give that machine's record. The first only checks that it
 * could be removed. */
route_handler remove_serve_check, remove_serve;

#endif
