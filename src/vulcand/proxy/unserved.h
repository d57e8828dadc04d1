/*
 * unserved: tells of a stored backend whose requests get 503, because it has no server to use.
 *
 * A backend may be empty on purpose, so only a request shows that somebody misses its servers.
 */
#ifndef VULCAND_PROXY_UNSERVED_H
#define VULCAND_PROXY_UNSERVED_H

#include "vulcand/routing/routing.h"

/* Records such a request, at that time of uv_hrtime. Any thread may call it. */
void unserved_record(const char *backend_id, uint64_t now_ns);
/* Returns a text for free() if there was one in the last minute, and its backend is still in use
 * and without a server. Otherwise it returns NULL. */
char *unserved_warning(const struct routing *r, uint64_t now_ns);

#endif
