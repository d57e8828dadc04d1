/*
 * ledger_store: the ledger in etcd, and a server's copy of it (docs/formats/audit-ledger.md).
 *
 * Functions return 0, a negated errno, a failure of etcd, or what ledger_read does. A function that
 * changes the ledger needs the lock "ledger".
 */
#ifndef FLEET_LEDGER_STORE_H
#define FLEET_LEDGER_STORE_H

#include "fleet/trust/log_copy.h"

#define LEDGER_NAME "ledger.jsonl"
#define LEDGER_FILE COPIES_DIR "/" LEDGER_NAME

/* Reads the copy in a directory of copies, from where l ends. A missing file has no entries. */
int ledger_load(struct ledger *l, const char *dir, struct err *e);
/* Replaces this server's copy. */
int ledger_save(const struct ledger *l, struct err *e);
/* Gives the number of l's entries that etcd has too. Returns ERR_NOT_TRUSTED if the last of them,
 * whose hash covers the others, differs. */
int ledger_compare(struct fleet *f, const struct ledger *l, int64_t *ret, struct err *e);
/* Gives etcd the entries after the `common` ones of ledger_compare, as a restored etcd needs. Then
 * it gives l the entries that only etcd has. */
int ledger_sync(struct fleet *f, struct ledger *l, int64_t common, struct err *e);
/* Adds an entry to etcd and to l. Returns ERR_IN_USE if another server has added one first. */
int ledger_append(struct fleet *f, struct ledger *l, struct json *entry, struct err *e);

/* etcd keeps the texts of the newest policies up to this size. That is 50 policies of 1,000
 * machines with GRUB, or years of a small fleet's. Older ones are in each server's copies. */
#define LEDGER_POLICIES_MAX ((int64_t)32 << 20)

/* These store, read and delete the text of a policy, by its SHA-256 in hexadecimal. The text is
 * read into a, and a missing or damaged one gives ERR_NOT_FOUND. */
int ledger_put_policy(struct fleet *f, const char *text, struct err *e);
int ledger_get_policy(struct fleet *f, struct arena *a, const char *digest, const char **ret,
                      struct err *e);
int ledger_delete_policy(struct fleet *f, const char *digest, struct err *e);

/* Gives an object with the last checkpoint of each log that goes on, by the log's ID. Each has the
 * members of log_extent_write. */
int ledger_get_checkpoints(struct fleet *f, struct json **ret, struct err *e);
/* Stores a log's last checkpoint, or deletes it if the extent is NULL. */
int ledger_put_checkpoint(struct fleet *f, const char *id, const struct log_extent *extent,
                          struct err *e);

#endif
