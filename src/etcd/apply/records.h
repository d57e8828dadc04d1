/*
 * records: users and roles in the store. Each record of auth.h is a value of mvcc_meta_put, and so
 * is checksummed and committed with the applied index. A store without any has no users.
 */
#ifndef ETCD_RECORDS_H
#define ETCD_RECORDS_H

#include "etcd/auth/auth.h"
#include "etcd/store/mvcc.h"

/* What the names of a kind's values begin with. */
const char *records_prefix(enum auth_kind kind);
/* As auth_edit.keep, with a struct mvcc. */
int records_keep(void *mvcc, enum auth_kind kind, struct slice name, struct slice record);
/* All of the store's, into a new struct auth. 0 or a failure of the store. */
int records_load(struct mvcc *m, struct auth *into);

#endif
