/*
 * tree: images unpacked, ready to be mounted.
 *
 * A tree is a folder cas/tree/ID with `rootfs` in it; it gets its name when it is whole. An ACI has
 * one tree, its dependencies and path whitelists applied; an image of layers has one for each
 * layer, shared, in overlayfs' own form (whiteouts as devices 0:0, trusted.overlay.opaque), or a
 * single merged one where overlayfs cannot be used. Rendering needs root, checks every blob's
 * digest on the way, and happens once.
 *
 * Where a layer would hide the attributes of a lower directory (implied.h), one more tree with only
 * such directories lies on top. It belongs to that sequence of layers.
 *
 * Mounting a stack: a kernel before 6.5 takes 256 bytes of names for all of them. The engine names
 * each by its descriptor, up to five bytes; an image of more layers than TREE_STACK_MAX is merged.
 *
 * An ID is layer-DIGEST, base-DIGEST for a lowest layer, which has no whiteouts, deps-KEY for a
 * whole image, or dirs-HASH for implied directories, which are mounted only if that tree has the
 * file `needed`. KEY covers the keys of all images in the tree, and the manifests that root has not
 * written. new-ID is being created or removed. A layer's verified diffID is kept in `diff_id` for
 * the next image.
 *
 * No list of file digests is kept, because it would slow rendering and could itself be altered.
 */
#ifndef RKT_STORE_TREE_H
#define RKT_STORE_TREE_H

#include "rkt/store/store.h"

#define TREE_ID_MAX    88 /* "deps-" and an image key, NUL */
#define TREE_LAYER_ID  32 /* characters of a layer's: the first digits of its digest */
#define TREE_STACK_MAX 48 /* layers mounted over each other */

/* It lies beside an app's treeStoreID, and names the trees of its image volumes in the same way. */
#define TREE_VOLUMES_FILE "volumeTrees"

struct tree_stack { /* the folders an app's root is made of: "ID", the topmost first */
    char **ids;     /* in the arena */
    size_t n;
};

/* Makes the directory of trees if it is missing, and holds off tree_gc until the store is closed.
 * Root only: -EPERM. The functions below call it themselves. */
int tree_open(struct store *s, struct err *e);
/* Renders what is not there yet. merged: one folder without whiteouts. -EBADMSG: a blob has been
 * changed. Until the store is closed tree_gc waits: by then a pod has to refer to the trees. */
int tree_render(struct store *s, struct arena *a, const struct image *image, bool merged,
                struct tree_stack *ret, struct err *e);
/* Whether what was rendered is still as it was: 0; 1 when it is not rendered; -EBADMSG with the
 * first path that differs. Unpacks everything once more, beside it, to compare. */
int tree_verify(struct store *s, struct arena *a, const struct image *image, struct err *e);
/* Removes the image's trees, so that they are rendered again. -EBUSY: pods use one. */
int tree_drop(struct store *s, struct arena *a, const struct image *image, struct err *e);
/* Removes trees that no pod refers to (pods say so in appsinfo/APP/treeStoreID, an ID a line).
 * removed: called for each. */
int tree_gc(struct store *s, void (*removed)(const char *id), struct err *e);
/* Removes the trees that neither a pod nor an image refers to. It does not wait, and others can
 * render while the files are deleted. Returns 0, a negative code, or 1 if a later call may remove
 * more, because somebody is rendering or pods use trees of images that are gone. */
int tree_prune(struct store *s, struct err *e);

#endif
