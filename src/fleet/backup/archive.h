/*
 * archive: the file of a backup (docs/formats/fleet.md), a tar archive with checksums.
 *
 * Files of any size pass through one buffer. The snapshots in it are opaque here. With a
 * key that is not NULL, the file is encrypted.
 */
#ifndef FLEET_ARCHIVE_H
#define FLEET_ARCHIVE_H

#include "fleet/backup/encryption.h"
#include "fleet/core/roster.h"

/* The end of a backup's name, as a pattern for fnmatch with FNM_EXTMATCH. */
#define ARCHIVE_SUFFIX_GLOB ".tar?(" ENCRYPTED_SUFFIX ")"

#define ARCHIVE_ETCD  "etcd.db"
#define ARCHIVE_VAULT "vault.snap"  /* only with STORAGE_RAFT */
#define ARCHIVE_LOGS  "logs.tar.gz" /* only with has_logs */

struct manifest {
    int64_t time_s, revision;
    const char *server;       /* the server that has made the backup */
    struct roster roster;     /* Only the roster's settings and servers are stored. */
    struct json *etcd_limits; /* That server's settings for etcd's limits, or NULL. */
    /* Some of vault's revocations are not in the backup: they waited in vault's journal, because
     * etcd was full. */
    bool lacks_revocations;
    bool has_logs;      /* The backup has a trusted fleet's copies of the logs. */
    const char *digest; /* Set by archive_read: in hexadecimal, and different for each backup. */
};

/* Writes the archive to fd, with the snapshots that lie in dir. Returns 0 or a negated errno. */
int archive_write(struct arena *a, int fd, const struct encryption_key *key,
                  const struct manifest *m, const char *dir, struct err *e);

/* Reads all of the archive from the beginning of fd, and verifies its checksums. Unless name is
 * NULL, that snapshot is also written to a new file in dir, which is worthless after a failure.
 * Returns 0, ERR_FORMAT, ERR_DATA_DAMAGED or a negated errno. */
int archive_read(struct arena *a, int fd, const struct encryption_key *key, const char *name,
                 const char *dir, struct manifest *ret, struct err *e);
/* Does archive_read for the regular file at path, and names the path in an error message. */
int archive_read_file(struct arena *a, const char *path, const struct encryption_key *key,
                      const char *name, const char *dir, struct manifest *ret, struct err *e);

/* Says on standard error if the backup lacks revocations. */
void archive_warn(const struct manifest *m);

#endif
