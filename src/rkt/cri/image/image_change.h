/*
 * image_change: pulling and removing images. These functions wait, so only jobs call them.
 */
#ifndef RKT_CRI_IMAGE_CHANGE_H
#define RKT_CRI_IMAGE_CHANGE_H

#include "rkt/cri/cri.h"
#include "rkt/store/store.h"

/* Fetches an image from the mirrors of its registry or else from the registry, and renders it. name
 * is the full form of image_name_parse, and secret may be NULL. *ret_id lies in the arena. */
int image_pull(const struct cri *cri, struct store *store, struct arena *a, const char *name,
               const Cri__AuthConfig *secret, const char **ret_id, struct err *e);
/* Removes an image with all its names. One that is not there counts as removed. -EBUSY: a pod
 * that is no sandbox runs it. */
int image_remove(const struct cri *cri, struct store *store, struct arena *a, const char *name,
                 struct err *e);
/* Deletes the layers and trees that nothing refers to. Returns 0, a negative code, or 1 if some
 * have to stay for now. */
int image_collect(struct store *store, struct err *e);

#endif
