/*
 * s3: copies a file to an S3 store or from it, in pieces, with progress on standard error.
 *
 * No redirect is followed, and no credentials are looked for.
 */
#ifndef FLEET_S3_H
#define FLEET_S3_H

#include "fleet/backup/s3_name.h"

/* The values are those of s3_name.h. All but the credentials may be "" for the default. */
struct s3_store {
    const char *endpoint, *region, *credentials, *ca_file;
};

/* fd is a regular file, and stays the caller's. A failure that may pass is tried again. Both return
 * 0, ERR_USAGE for a bad value, ERR_CONFIG if the store refuses, ERR_UNAVAILABLE or a negated
 * errno. s3_put has the store verify checksums, and returns ERR_LIMIT for a file of over 5 GiB. */
int s3_put(struct arena *a, const struct s3_store *store, const char *location, int fd,
           struct err *e);
int s3_get(struct arena *a, const struct s3_store *store, const char *location, int fd,
           struct err *e);
/* Gives the locations of the backups below a bucket or a prefix, as an array in the arena. It
 * overwrites fd, and may also return ERR_MALFORMED or ERR_LIMIT. */
int s3_list_backups(struct arena *a, const struct s3_store *store, const char *location, int fd,
                    struct json **ret, struct err *e);
/* Returns 0, or ERR_CONFIG unless this machine can read a certificate from that file. */
int s3_check_ca(const char *path, struct err *e);

#endif
