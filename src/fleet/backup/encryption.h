/*
 * encryption: the encrypted form of a backup (docs/formats/fleet.md), as a layer over a file.
 *
 * The file is encrypted in chunks, and no byte of a chunk is returned before its tag is verified.
 * A file that is cut between two chunks just ends early, which the archive inside notices.
 */
#ifndef FLEET_ENCRYPTION_H
#define FLEET_ENCRYPTION_H

#include "fleet/core/text.h"

#define ENCRYPTION_KEY_BYTES 32
#define ENCRYPTED_SUFFIX     ".enc"

struct encryption_key {
    uint8_t bytes[ENCRYPTION_KEY_BYTES];
};

/* Whether the name is that of an encrypted backup. */
bool encryption_has_suffix(const char *name);

struct encryption;
void encryption_free_p(struct encryption **p);
#define cleanup_encryption __attribute__((cleanup(encryption_free_p)))

/* Writes the header to fd, which stays the caller's. These three return 0 or a negated errno. */
int encryption_create(int fd, const struct encryption_key *key, struct encryption **ret,
                      struct err *e);
int encryption_write(struct encryption *x, struct slice bytes, struct err *e);
/* Writes the last chunk. */
int encryption_finish(struct encryption *x, struct err *e);

/* Reads the header at the beginning of fd. If key is NULL and the file is not encrypted, *ret is
 * NULL and fd is at its beginning. Returns 0, a negated errno, or ERR_FORMAT unless the file has
 * that key. A plain file is refused with a key, or anybody could substitute one. */
int encryption_open(int fd, const struct encryption_key *key, struct encryption **ret,
                    struct err *e);
/* Reads exactly n bytes. Returns 0, ERR_DATA_DAMAGED or a negated errno. */
int encryption_read(struct encryption *x, void *to, size_t n, struct err *e);

#endif
