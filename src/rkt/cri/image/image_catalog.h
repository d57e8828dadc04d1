/*
 * image_catalog: the store's records as the images of CRI.
 *
 * The store has a record for each name under which something was fetched. CRI has one image for
 * each configuration, with all those names. Only root's records of layered images count, because
 * nobody has checked what members of the group say about theirs.
 *
 * An image's id is the digest of its configuration. may_run alone decides whether it is trusted.
 */
#ifndef RKT_CRI_IMAGE_CATALOG_H
#define RKT_CRI_IMAGE_CATALOG_H

#include "rkt/cri/cri.h"
#include "rkt/store/store.h"

#define CATALOG_MEMORY_MAX ((size_t)64 << 20) /* An image takes about 1 KiB. */
#define IMAGE_ID_DIGITS_MIN                                                                        \
    12 /* of a shortened id; fewer could be a word that is meant as a name */

struct catalog_record {
    struct catalog_record *next; /* in the order of their import */
    char key[IMAGE_KEY_MAX];
    uint64_t import_ns;
    char *tag, *digest; /* full names, or NULL; a newer record may have the same tag */
    bool is_signed;     /* by a key that is trusted for its repository now; false unless required */
    bool is_checked;    /* A pull has compared its layers with its configuration. */
    Cri__Image *image;
};

/* Everything lies in the arena. */
struct catalog {
    struct arena *arena;
    /* Its keys are required, or NULL. Then only signed images have tags, so that kubelet pulls the
     * others again. */
    const struct rkt *trust;
    const struct tpm_policy *policy; /* If trust has one, only what it allows counts as signed. */
    const char *only_id; /* Unless it is NULL, the records of other images count as unsigned. */
    struct catalog_record *records;
    Cri__ListImagesResponse list;
};

void catalog_init(struct catalog *c, struct arena *a);
/* Adds a record if it counts. Returns 0, ERR_LIMIT, or why the keys cannot be listed. */
int catalog_add(struct catalog *c, const struct image *record, struct err *e);
/* Makes the list, after the last record. Returns 0 or ERR_LIMIT. */
int catalog_finish(struct catalog *c);
/* All three steps, with the records of the store. */
int catalog_read(struct catalog *c, struct store *store, struct arena *a, const struct rkt *trust,
                 struct err *e);

/* The image with that tag, digest or id, or NULL. An id may lack "sha256:" and be shortened, as
 * long as only one image has it. */
Cri__Image *catalog_find(const Cri__ListImagesResponse *list, const char *name);

#endif
