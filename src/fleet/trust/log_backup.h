/*
 * log_backup: the copies of the logs in a backup (docs/formats/audit-ledger.md).
 *
 * Functions return 0, a negated errno, or ERR_CONFIG with what tar has said.
 */
#ifndef FLEET_LOG_BACKUP_H
#define FLEET_LOG_BACKUP_H

#include "fleet/fleet.h"

/* A restore unpacks the copies here. */
#define LOG_RESTORE_DIR STATE_DIR "/logs.part"

/* Writes this server's ledger and copies to a new tar.gz file. Of large copies it takes the newest
 * segments. It returns -ENOSPC unless the file fits on its disk twice, beside `spare` bytes, and
 * ERR_IN_USE if the copies stay locked. */
int log_backup_save(struct fleet *f, const char *path, uint64_t spare, struct err *e);
/* Makes that file's content the copies of this server, by way of a new directory `scratch` in
 * STATE_DIR. Copies that the machine still has are kept instead if their ledger is as long as
 * the backup's, and are otherwise set aside. */
int log_backup_restore(struct fleet *f, const char *path, const char *scratch, struct err *e);

#endif
