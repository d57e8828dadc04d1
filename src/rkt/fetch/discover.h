/*
 * discover: asks a name's web pages, from the name itself up to its host, for what they say of it.
 */
#ifndef RKT_FETCH_DISCOVER_H
#define RKT_FETCH_DISCOVER_H

#include "rkt/fetch/discovery.h"
#include "rkt/fetch/download.h"

/* The targets of the first page that names any of that kind. ret_n is at least 1 on success;
 * ERR_NOT_FOUND says what was asked. */
int discover(const struct rkt *r, struct http_session *h, struct arena *a, const char *kind,
             const char *name, struct discovered ret[static DISCOVERY_TAGS_MAX], size_t *ret_n,
             struct err *e);

#endif
