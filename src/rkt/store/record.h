/*
 * record: the files cas/image/KEY: a line of JSON about the image, then its manifest as it came.
 * When the file was last written to is when the image was last used.
 *
 * The line has key, imported, latest, size and layers (each with digest, diffID and size), and may
 * have signed, signer, repoDigest and untagged; store.h says what they mean. A layered image's key
 * is verified whenever its record is read. An untagged image does not get its tag back when the
 * newer image is removed.
 *
 * An ACI's key covers its archive, not the record. So unless root wrote the record, its manifest is
 * compared with the archive's before the image is used.
 */
#ifndef RKT_STORE_RECORD_H
#define RKT_STORE_RECORD_H

#include "rkt/store/store.h"

/* The key of an image of layers: the hash of its manifest and their digests. */
void record_key(const struct image *m, char out[static DIGEST_TEXT_MAX]);
/* A record's text, which lies in the arena; ret knows its key, and who wrote it. Pure. -EBADMSG...
 */
int record_parse(struct arena *a, struct slice text, struct image *ret, struct err *e);
/* -ENOENT; -EBADMSG: damaged. */
int record_read(struct store *s, struct arena *a, const char *key, struct image *ret,
                struct err *e);
/* The keys of all records, to be freed. */
int record_keys(struct store *s, char (**ret)[IMAGE_KEY_MAX], size_t *ret_n);
/* Shows them one after the other, in an arena of its own; ends when see returns another than 0. */
int record_each(struct store *s, int (*see)(void *ctx, const struct image *m), void *ctx,
                struct err *e);

#endif
