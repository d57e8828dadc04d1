/*
 * internal: what the files of the store share.
 */
#ifndef RKT_STORE_INTERNAL_H
#define RKT_STORE_INTERNAL_H

#include "rkt/store/store.h"

#define BLOB_PATH_MAX  (DIGEST_TEXT_MAX + 24)
#define RECORD_MAX     (MANIFEST_MAX + (256 << 10)) /* with the lines of LAYERS_MAX layers */
#define BLOB_BYTES_MAX (64ULL << 30)                /* an ACI's tar; no image comes near */

struct store {
    int cas;     /* folder `cas` of the data folder; a shared lock on it says that we are here */
    char *dir;   /* the data folder */
    int writers; /* blobs being written; atomic */
    int tree;    /* folder `cas/tree` with a shared lock, once trees were asked for; -1 */
};

/* Folders and files that every member of the group may write, whatever the umask. 0 (a folder that
 * is there is good) or a negated errno; the file's descriptor. */
#define ROOM_MODE  02770 /* all may remove what others have put there */
#define ROOMS_MODE 03770 /* of folders: nobody puts another in the place of root's */
int shared_dir(int dirfd, const char *path, mode_t mode);
int shared_file(int dirfd, const char *path, int flags);
/* One of these files, to be read. Should somebody have put a link or a FIFO there, nobody follows
 * or waits. */
int shared_open(int dirfd, const char *path);
/* The shared lock on cas that says that we are here. ERR_IN_USE. */
int store_lock(struct store *s, struct err *e);

/* Where a blob lies beneath cas: "blob/ALGORITHM/ab/abcd...", or for an ACI
 * "blob/sha512/ab/sha512-abcd...". -EINVAL: no digest, so nothing a stranger says becomes a path.
 */
int blob_path(const char *digest, char out[static BLOB_PATH_MAX]);
bool image_key_valid(const char *key);
/* A writer whose digest will be of that kind. */
int blob_new(struct store *s, enum hash_kind kind, struct blob_writer **ret, struct err *e);

/* Unpacks a blob and checks on the way that it is what its name says. */
struct unpack;
int blob_unpack(struct store *s, const char *digest, int dirfd, const struct unpack *how,
                struct err *e);
/* What has to be looked at of a layer beside its digest, which is the same where it is not
 * compressed; or NULL. */
static inline const char *layer_diff_id(const struct layer *l)
{
    return *l->diff_id && strcmp(l->diff_id, l->digest) != 0 ? l->diff_id : NULL;
}
/* Shows a blob's bytes to use, and checks them in the same way. -EBADMSG: it has been changed. */
struct source;
int blob_read(struct store *s, const char *digest,
              int (*use)(void *ctx, struct source bytes, struct err *e), void *ctx, struct err *e);
/* The manifest in an ACI, which has to have the right form. */
int aci_read(struct source from, struct buf *manifest, struct err *e);
/* A new folder, 0755, that hands nothing down from the one around it; its descriptor. */
int make_plain_dir(int dirfd, const char *name);

/* Makes or renews the record of an image: its key, manifest_text, layers, latest, size. */
int record_write(struct store *s, struct image *image, struct err *e);

#endif
