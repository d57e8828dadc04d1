/*
 * destination_etcd: an empty prefix of etcd that an import fills.
 *
 * All records become the first entry of the log, which counts only once its last request has found
 * neither a log nor a lock. storage_replace writes the same entry, but also builds a local store
 * in one transaction of LMDB, which keeps up to 512 MiB of pages in memory.
 *
 * If etcd refuses the entry, its pieces are deleted. If the outcome is unknown, they stay.
 */
#ifndef VAULT_IMPORT_DESTINATION_ETCD_H
#define VAULT_IMPORT_DESTINATION_ETCD_H

#include "vault/cluster/conf.h"
#include "vault/import/source/progress.h"
#include "vault/store/store.h"

/* Returns 0 if the prefix may be filled; ERR_IN_USE if a node has the lock; -EEXIST if it has keys
 * other than the pieces that an interrupted write leaves; or a failure of etcd. */
int destination_etcd_check(const struct etcd_storage_conf *conf, struct err *e);
/* Returns ERR_CONFIG if the prefix is, or lies within, that of a source in etcd, and else 0. */
int destination_etcd_check_source(const struct etcd_storage_conf *conf, const char *endpoint,
                                  const char *prefix, struct err *e);
/* Writes all records of the store, whole or not at all. scratch is an empty file that gets a copy
 * of them. Returns 0; ERR_CANCELED or ERR_IN_USE; STORE_UNCONFIRMED if etcd may have all of them;
 * or another failure. */
int destination_etcd_fill(const struct etcd_storage_conf *conf, struct store *s, int scratch,
                          struct progress *progress, struct err *e);

#endif
