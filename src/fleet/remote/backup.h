/*
 * backup: `stead backup` for a person who is logged in.
 *
 * stead-backup.service makes the file, because the agent's sandbox cannot write it.
 */
#ifndef FLEET_REMOTE_BACKUP_H
#define FLEET_REMOTE_BACKUP_H

#include "fleet/agent/routes.h"

/* Runs the unit, and gives the new backup's "file" name and "size" in bytes. */
route_handler backup_serve;
/* Serves a piece of a backup: the request has "file" and "offset", and the response has "data" in
 * Base64. */
route_handler backup_serve_piece;
/* Has a server make a backup, downloads it to dir, verifies it unless it is encrypted, and prints
 * its path. Returns 0, or a failure of session.h or archive_read, after which no file is left. */
int backup_remotely(struct fleet *f, const char *dir, struct err *e);

#endif
