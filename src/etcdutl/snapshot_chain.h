/*
 * snapshot_chain: a whole snapshot, ours or upstream's, and the increments behind it, as files.
 * They are read where they lie, and nothing is written beside them.
 */
#ifndef ETCDUTL_SNAPSHOT_CHAIN_H
#define ETCDUTL_SNAPSHOT_CHAIN_H

#include "base/err.h"

/* As snapshot_extract, of n files, at least two. ERR_FORMAT if they are no chain. */
int snapshot_chain_extract(char *const *paths, size_t n, const char *db_path, bool skip_sum,
                           struct err *e);

#endif
