/*
 * usage: gauges that need a pass over the storage, such as tokens by policy. The active node counts
 * them in the background, and only after a scrape, so that no scrape waits and an unwatched server
 * does no work.
 */
#ifndef VAULT_SYS_USAGE_H
#define VAULT_SYS_USAGE_H

#include "vault/core/vault.h"
#include "vault/store/series.h"

#define USAGE_TICK_MS 2000

/* Returns the last gauges, and asks for new ones. */
struct series_set *usage_gauges(void);
/* Counts if that is due, which may take seconds. One thread calls it at a time. */
void usage_tick(struct vault *v);

#endif
