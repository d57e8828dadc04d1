/*
 * backup_key: the secret setting with which the servers encrypt their backups.
 *
 * The operator makes the key, so that it exists outside the fleet before any backup needs it. The
 * value "none" says that backups may leave a trusted fleet unencrypted. A key of NULL means no
 * encryption, and any other lives in the arena.
 */
#ifndef FLEET_BACKUP_KEY_H
#define FLEET_BACKUP_KEY_H

#include "fleet/backup/encryption.h"
#include "fleet/fleet.h"

#define BACKUP_KEY "backup-key"

/* Checks a value of the setting. Returns 0 or ERR_USAGE. */
int backup_key_check(const char *value, struct err *e);
/* Gives the key in the file at path, or else that of the settings, an object of keys of `stead
 * config`. Both may be NULL. Returns 0, ERR_USAGE or a failure of the file. */
int backup_key_given(struct fleet *f, const char *path, const struct json *settings,
                     const struct encryption_key **ret, struct err *e);
/* Gives the fleet's key, on a server. Returns ERR_UNAVAILABLE if its copy is out of date. */
int backup_key_of_fleet(struct fleet *f, const struct encryption_key **ret, struct err *e);

/* Whether these settings demand a key, and have none. */
bool backup_key_is_missing(const struct settings *s);
/* Decides whether the backup of that name may leave this server. Returns 0, ERR_CONFIG, or a
 * failure of backup_key_of_fleet. */
int backup_key_check_leaving(struct fleet *f, const char *name, struct err *e);

#endif
