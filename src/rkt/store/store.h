/*
 * store: images on disk, under the digest of what they are.
 *
 * A blob is a file whose bytes hash to its name: an ACI's uncompressed tar (sha512, shortened as
 * upstream's keys are), or a layer as the registry served it (by its digest). An image is a record:
 * its manifest and the blobs it is made of, first the lowest. Layers are shared between images.
 * Everything appears by rename; two fetches of one blob wait for each other by a lock of its name,
 * and the second finds it there.
 *
 * Members of the data folder's group may add images without being root. Layout:
 * docs/formats/rkt-store.md.
 *
 * cas, cas/blob and its subdirectories are sticky, so only root can replace a directory of root's.
 * The group is set when the directories are created.
 */
#ifndef RKT_STORE_STORE_H
#define RKT_STORE_STORE_H

#include "base/arena.h"
#include "rkt/appc/manifest.h"
#include "rkt/conf.h"
#include "rkt/pack/hash.h"

#define IMAGE_KEY_MAX 72        /* "sha512-", 64 hex digits, NUL */
#define LAYERS_MAX    512       /* of one image; registries allow 127 */
#define NOTE_MAX      (1 << 20) /* bytes; what is in an image's documents takes some 10 KiB */

struct store; /* one per process; not for two threads, but for blob writers */

struct layer {
    char digest[DIGEST_TEXT_MAX];  /* of the blob: "sha256:HEX" or "sha512:HEX" */
    char diff_id[DIGEST_TEXT_MAX]; /* of the uncompressed tar; "" when not known */
    uint64_t size;                 /* of the blob, bytes */
};

struct image { /* a record; what it points at lies in the arena it was read into */
    char key[IMAGE_KEY_MAX];
    struct image_manifest manifest;
    struct slice manifest_text;
    bool is_aci;          /* one blob, named by key, with `manifest` and `rootfs/` in it */
    struct layer *layers; /* of the others: lowest first */
    size_t nlayers;
    bool by_root;   /* who may say what its app is allowed; others of the group may not */
    bool latest;    /* fetched without a version: preferred when a name is looked up */
    bool is_signed; /* by a key that is trusted for its name; root's word */
    char signer[DIGEST_TEXT_MAX];      /* the fingerprint of that key, or "" */
    uint64_t import_ns;                /* since 1970 */
    uint64_t used_ns;                  /* last run */
    uint64_t size;                     /* bytes of its blobs */
    bool untagged;                     /* Its tag has moved to another image. */
    char repo_digest[DIGEST_TEXT_MAX]; /* of the index or manifest that was pulled, or "" */
    const struct content *content; /* all it is made of, found by store_resolve; NULL: not yet */
};

/* Opens or makes the store in r->dir. As long as it is open nothing that others have here is swept
 * away. -EACCES says which group may; ERR_IN_USE who has locked it for too long. */
int store_open(const struct rkt *r, struct store **ret, struct err *e);
void store_close(struct store *s); /* NULL is good */
static inline void cleanup_store_p(struct store **s)
{
    store_close(*s);
}
#define cleanup_store __attribute__((cleanup(cleanup_store_p)))

/* Whether a result means that the disk has no room. */
static inline bool store_is_full(int result)
{
    return result == -ENOSPC || result == -EDQUOT;
}

/* ---- blobs ---- */
struct blob_writer;
/* Begins, or goes on with what an interrupted download left (ret_have: bytes there already; NULL:
 * from the beginning). digest: a valid one, or NULL when it is not known before. -EINVAL: a digest
 * of another form.
 *
 * While another process writes the same blob this waits, and may then find it done: returns 1 and
 * no writer. But it does not wait while this process has other blobs open, since two that wait for
 * each other would do so for ever: -EBUSY then; ask again when one of them is finished. ERR_IN_USE:
 * the other has not gone on for minutes. */
int blob_begin(struct store *s, const char *digest, struct blob_writer **ret, uint64_t *ret_have,
               struct err *e);
/* Different writers may be used by different threads. */
int blob_write(struct blob_writer *w, const void *p, size_t n, struct err *e);
/* Shows those who wait for this blob that work on it goes on, while there is nothing to write. */
void blob_touch(struct blob_writer *w);
/* Throws away what was written or found: the next byte is the first. */
int blob_restart(struct blob_writer *w, struct err *e);
/* Checks the digest, makes it last, and frees w, in every case. A wrong one is -EBADMSG, with both;
 * nothing is kept. ret_digest: of the blob, or NULL. */
int blob_commit(struct blob_writer *w, char *ret_digest, struct err *e);
/* Frees w; what is there is kept for a later begin when keep. NULL is good. */
void blob_abort(struct blob_writer *w, bool keep);
bool blob_exists(struct store *s, const char *digest);
/* Open for reading, or a negated errno. */
int blob_open(struct store *s, const char *digest);

/* ---- images ---- */
/* Takes an ACI from fd (compressed or not), checks its form and manifest, and makes its record. The
 * same image again only renews the record. signer is NULL if it is not signed. -EBADMSG: no ACI. */
int store_add_aci(struct store *s, int fd, bool latest, const char *signer,
                  char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* Makes the record of an image whose layers are blobs here. Its key is a hash of manifest and
 * layers. -ENOENT: a layer is missing. */
int store_add_layers(struct store *s, const struct image_manifest *m, const struct layer *layers,
                     size_t n, bool latest, char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* The key it gets there. ERR_LIMIT: the manifest is too large. */
int store_layers_key(const struct image_manifest *m, const struct layer *layers, size_t n,
                     char ret_key[static IMAGE_KEY_MAX], struct err *e);
/* By key or a unique beginning of one ("sha512-3a65"). -ENOENT; -ENOTUNIQ. */
int store_find_key(struct store *s, struct arena *a, const char *key, struct image *ret,
                   struct err *e);
bool store_has_key(struct store *s, const char *key);
/* Whether there is a record of that key as good as one of ours: for root, only root's. */
bool store_has_own(struct store *s, const char *key);
/* The best match of a name and labels: for root root's own first, then the latest, then the last
 * imported. -ENOENT. */
int store_find_name(struct store *s, struct arena *a, const char *name,
                    const struct ac_pairs *labels, struct image *ret, struct err *e);
/* The same, but some before all others, so that nothing else takes their place; or no others. */
enum find_first { FIND_SIGNED = 1, FIND_ROOTS = 2, FIND_ONLY_ROOTS = 4 };
int store_find_first(struct store *s, struct arena *a, const char *name,
                     const struct ac_pairs *labels, unsigned first, struct image *ret,
                     struct err *e);
/* Finds the images that this one is made of, and notes them in it: from then on it stays what it
 * is, whatever others do in the store. -ENOENT: one is not here; -ELOOP: too deep. */
int store_resolve(struct store *s, struct arena *a, struct image *image, struct err *e);
/* The first image among these that somebody else than root has brought, or NULL. What the image
 * asks for, its app may only have when there is none. */
const struct image *image_foreign(const struct image *image);
/* Whether an ACI is what its key says, and its record has the manifest that is in it: members of
 * the group can write both. Reads all of it, unless root has written the record. -EBADMSG. */
int store_check_aci(struct store *s, const struct image *image, struct err *e);
/* Copies an ACI's archive to fd, and checks it on the way. -EBADMSG. */
int store_copy_aci(struct store *s, const struct image *image, int fd, struct err *e);
/* All records, in no order. */
int store_list(struct store *s, struct arena *a, struct image **ret, size_t *ret_n, struct err *e);
/* Calls see for each record that is not damaged, until it returns another result than 0. The image
 * is valid during that call. */
int store_each(struct store *s, int (*see)(void *ctx, const struct image *image), void *ctx,
               struct err *e);
/* Writes a record that was read again, after one of its facts has been changed. */
int store_update(struct store *s, const struct image *image, struct err *e);
int store_touch(struct store *s, const char *key); /* was used now */
/* Removes the record, and the blobs no other image has. Pods live from trees, so none is harmed.
 * Blobs stay while another process has the store open; the next removal takes them too. */
int store_remove(struct store *s, const char *key, struct err *e);
/* Removes the record alone, and leaves the rest to store_sweep. -ENOENT if it is not there. */
int store_remove_record(struct store *s, const char *key, struct err *e);
/* Removes the blobs, old downloads and notes that no image has. -EBUSY, without e: others have the
 * store open. */
int store_sweep(struct store *s, struct err *e);

struct disk_usage {
    uint64_t bytes, inodes;
};
/* Measures what blobs and trees take on the disk. It waits for no lock, and walks each tree only
 * once in its life. Returns 0 or a negated errno. */
int store_usage(const struct rkt *r, struct disk_usage *ret, struct err *e);

/* ---- signed files ---- */
/* A signature covers an ACI as it was published, which is mostly compressed. Both are kept for an
 * image that a member of the group has fetched, so that root can check them. Members can write
 * them, so nothing is believed of them. They are removed with their image. */

/* Keeps the signature and the file fd of the ACI with that key. Returns 0 or a negated errno. */
int store_signed_put(struct store *s, const char *key, int fd, struct slice signature);
/* Appends the kept signature. Returns 0, -ENOENT, or another negated errno. */
int store_signed_signature(struct store *s, const char *key, struct buf *out);
/* Opens what the signature is said to cover. Returns a descriptor or a negated errno. */
int store_signed_open(struct store *s, const char *key);
/* Removes both, if they are there. */
void store_signed_remove(struct store *s, const char *key);

/* ---- notes about remote things ---- */
/* Whose word a note is, for us: members of the group may write notes too. */
enum note_by {
    NOTE_SURE,   /* good: we are not root, or there are no members */
    NOTE_OWN,    /* root's, but maybe of another URL, whose note was moved here */
    NOTE_OTHERS, /* a member's */
};
/* What a fetch remembers of a URL or reference (its ETag, the image's key...), as JSON text of at
 * most NOTE_MAX bytes. -ENOENT. They go when the image
 * whose `key` they hold does; those without one after a day. */
int store_remote_get(struct store *s, const char *url, struct buf *out, enum note_by *ret_by);
int store_remote_put(struct store *s, const char *url, struct slice json);

#endif
