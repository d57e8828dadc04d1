/*
 * top: the frontends and servers that have had requests, those with the most errors first, and then
 * those with the most requests. On the event loop's thread.
 */
#ifndef VULCAND_ROUTING_TOP_H
#define VULCAND_ROUTING_TOP_H

#include "vulcand/routing/routing.h"
#include "vulcand/stats/stats.h"

/* The objects are valid until the configuration changes. */
struct top_row {
    const struct model_object *object; /* a frontend or a server */
    struct stats_summary stats;
};

/* Each returns the number of rows and sets *ret_rows, which the caller frees. backend_id may be
 * NULL or empty for all backends, and limit 0 for all rows. now_ns is of the monotonic clock. */
size_t top_frontends(struct routing *r, const char *backend_id, size_t limit, uint64_t now_ns,
                     struct top_row **ret_rows);
size_t top_servers(struct routing *r, const char *backend_id, size_t limit, uint64_t now_ns,
                   struct top_row **ret_rows);

#endif
