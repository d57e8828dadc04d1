/*
 * offsite: copies of backups in an S3 store, or wherever the operator's command puts them.
 *
 * Nothing is ever deleted there, so the servers need no right but to add a file.
 */
#ifndef FLEET_OFFSITE_H
#define FLEET_OFFSITE_H

#include "fleet/backup/encryption.h"
#include "fleet/fleet.h"

/* Returns 0 if the value can be the setting backup-command, or ERR_USAGE. bash checks its syntax,
 * and nothing is run. */
int offsite_command_check(const char *value, struct err *e);

/* Whether the settings name a destination. */
bool offsite_is_set(const struct settings *s);
/* Copies the backup to each destination that the settings name, if any. It may take hours, and
 * shows its progress on standard error. Returns 0 or the first failure, whose message has no
 * secret. */
int offsite_send(struct fleet *f, const char *dir, const char *name, struct err *e);

/* Does nothing unless *path begins with s3://. Then it fetches that backup, verifies its checksums,
 * and replaces *path by that of a copy. The copy is only for this process, and lasts until the
 * caller closes *ret_fd. The store is that of the settings, an object of keys of `stead config`, or
 * with NULL that of the AWS_ variables. With settings, a *path of NULL means the newest backup in
 * backup-to. Fails as s3_get and archive_read do. */
int offsite_fetch(struct arena *a, const struct json *settings, const struct encryption_key *key,
                  const char **path, int *ret_fd, struct err *e);

#endif
