#include <sys/file.h>
#include <sys/xattr.h>

#include "base/file.h"
#include "rkt/pack/unpack.h"
#include "rkt/store/content.h"
#include "rkt/store/implied.h"
#include "rkt/store/tree_internal.h"

#define DIFF_ID "diff_id" /* a file beside rootfs: the digest of a layer's uncompressed bytes */
#define NEEDED  "needed"  /* a file beside rootfs: a tree of implied directories is not empty */
/* This is in the names of all trees that are made of layers. It changes when the same layer is
 * unpacked to something else, so that no new pod gets a tree of an earlier release. */
#define UNPACKED_AS "v2"

/* ---- names ---- */

/* An ACI's tree is named by the keys of all it is made of: a new dependency makes a new tree. A
 * manifest that somebody else than root has written is in the name too: that it is the archive's is
 * checked when the tree is made, and would not be when one of the same name was there. */
static void name_deps(const struct content *list, char out[static TREE_ID_MAX])
{
    char digest[DIGEST_TEXT_MAX];
    struct hash h;

    hash_init(&h, HASH_KEY);
    for (size_t i = 0; i < list->n; i++) {
        const struct image *image = list->images[i];
        hash_add(&h, image->key, strlen(image->key));
        hash_add(&h, ",", 1);
        if (!image->is_aci)
            hash_add(&h, UNPACKED_AS ",", strlen(UNPACKED_AS ","));
        if (image->by_root || !image->is_aci)
            continue;
        hash_once(HASH_SHA256, image->manifest_text, digest);
        hash_add(&h, digest, strlen(digest));
        hash_add(&h, ",", 1);
    }
    hash_text(&h, digest);
    hash_deinit(&h);
    snprintf(out, TREE_ID_MAX, "deps-%.*s", IMAGE_KEY_MAX - 1, digest);
}

static void name_directories(const struct image *image, char out[static TREE_ID_MAX])
{
    char digest[DIGEST_TEXT_MAX];
    struct hash h;

    hash_init(&h, HASH_SHA256);
    for (size_t i = 0; i < image->nlayers; i++)
        hash_add(&h, image->layers[i].digest, strlen(image->layers[i].digest));
    hash_text(&h, digest);
    hash_deinit(&h);
    snprintf(out, TREE_ID_MAX, "dirs-" UNPACKED_AS "-%.*s", TREE_LAYER_ID, digest + DIGEST_HEX_AT);
}

/* The image itself when it is resolved, else a copy that is. */
static int resolved(struct store *s, struct arena *a, const struct image *image,
                    const struct image **ret, struct err *e)
{
    struct image *copy = image->content ? NULL : arena_dup(a, image, sizeof(*image));

    *ret = image->content ? image : copy;
    if (image->content)
        return 0;
    return copy ? store_resolve(s, a, copy, e) : err_set(e, -ENOMEM, "copy an image's record");
}

int tree_list(struct store *s, struct arena *a, const struct image *image, bool merged,
              struct tree **ret, size_t *ret_n, struct err *e)
{
    bool whole = image->is_aci || merged || image->nlayers > TREE_STACK_MAX;
    size_t n = whole ? 1 : image->nlayers;
    struct tree *trees = arena_alloc(a, (n + 1) * sizeof(*trees));
    int r = trees ? resolved(s, a, image, &image, e) : err_set(e, -ENOMEM, "%zu trees", n);

    if (r < 0)
        return r;
    for (size_t i = 0; i < n; i++) {
        const struct layer *layer = whole ? NULL : &image->layers[n - 1 - i];
        trees[i] = (struct tree){.image = image, .layer = layer};
        if (layer)
            snprintf(trees[i].id, TREE_ID_MAX, "%s-" UNPACKED_AS "-%.*s",
                     layer == image->layers ? "base" : "layer", TREE_LAYER_ID,
                     layer->digest + DIGEST_HEX_AT);
        else
            name_deps(image->content, trees[i].id);
    }
    if (n > 1) {
        trees[n] = (struct tree){.image = image, .over = trees};
        name_directories(image, trees[n++].id);
    }
    *ret = trees;
    *ret_n = n;
    return 0;
}

/* ---- making ---- */

/* What lies there becomes the root of pods, so nobody else may have made it. */
static bool is_roots_own(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && st.st_uid == 0 && !(st.st_mode & 022);
}

int tree_open(struct store *s, struct err *e)
{
    if (geteuid() != 0)
        return err_say(e, -EPERM,
                       "images are rendered by root only, since their files have owners");
    if (s->tree >= 0)
        return 0;
    if (mkdirat(s->cas, "tree", 0700) == 0 && fchmodat(s->cas, "tree", 02700, 0) < 0)
        return err_set(e, -errno, "make the folder of trees");
    cleanup_close int fd = openat(s->cas, "tree", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_SH) < 0)
        return err_set(e, -errno, "open the folder of trees");
    if (!is_roots_own(fd))
        return err_say(e, -EPERM,
                       "somebody else than root has made '%s/cas/tree', or may write to it: "
                       "when 'rkt list' shows no pod, move it aside and images are rendered again",
                       s->dir);
    s->tree = take_fd(&fd);
    return 0;
}

int tree_begin(struct store *s, const char *name)
{
    struct stat a, b;

    if (mkdirat(s->tree, name, 0700) < 0 && errno != EEXIST)
        return -errno;
    cleanup_close int fd = openat(s->tree, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? -EAGAIN : -errno;
    if (flock(fd, LOCK_EX) < 0 || fstat(fd, &a) < 0)
        return -errno;
    if (fstatat(s->tree, name, &b, AT_SYMLINK_NOFOLLOW) < 0 || a.st_ino != b.st_ino)
        return -EAGAIN;
    int r = file_remove_all(fd, "rootfs"); /* of one that was killed */
    r = r < 0 ? r : file_remove_all(fd, "layer");
    return r < 0 ? r : take_fd(&fd);
}

static int open_rootfs(struct store *s, const char *id)
{
    char path[TREE_ID_MAX + 8];

    snprintf(path, sizeof(path), "%s/rootfs", id);
    return openat(s->tree, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* A layer that deletes all of the root below it: overlayfs asks no root whether it is opaque. */
static bool hides_all_below(struct store *s, const char *id)
{
    cleanup_close int fd = open_rootfs(s, id);
    char value;

    return fd >= 0 && fgetxattr(fd, "trusted.overlay.opaque", &value, 1) == 1 && value == 'y';
}

static int render(struct store *s, const struct tree *t, struct err *e);

static int fill_directories(struct store *s, const struct tree *t, int dirfd, int rootfs,
                            struct err *e)
{
    struct unpacked_layer layers[TREE_STACK_MAX];
    size_t n = 0;
    int r = 0;

    for (bool more = true; more && n < t->image->nlayers; n++) {
        const struct tree *layer = &t->over[n];
        r = render(s, layer, e); /* When a tree is verified, its layers may be gone. */
        layers[n] = (struct unpacked_layer){open_rootfs(s, layer->id), layer->layer->digest};
        if (r == 0 && layers[n].root < 0)
            r = err_set(e, -errno, "open tree %s", layer->id);
        more = r == 0 && !hides_all_below(s, layer->id);
    }
    r = r ?: implied_restore(s, layers, n, rootfs, e);
    while (n)
        cleanup_close_p(&layers[--n].root);
    if (r > 0 && (r = file_write(dirfd, NEEDED, SLICE_EMPTY, 0600)) < 0)
        err_set(e, r, "mark a tree as needed");
    return r;
}

int tree_fill(struct store *s, const struct tree *t, int dirfd, struct err *e)
{
    const char *diff_id = t->layer ? layer_diff_id(t->layer) : NULL;
    struct unpack how = {t->layer == t->image->layers ? UNPACK_LOWEST : UNPACK_OVERLAY,
                         .keep_owner = true, .diff_id = diff_id};

    if (!t->layer && !t->over)
        return content_unpack(s, t->image, dirfd, true, true, e);
    cleanup_close int rootfs = make_plain_dir(dirfd, "rootfs");
    if (rootfs < 0)
        return err_set(e, rootfs, "make the folder 'rootfs'");
    if (t->over)
        return fill_directories(s, t, dirfd, rootfs, e);
    int r = blob_unpack(s, t->layer->digest, rootfs, &how, e);
    if (r == 0 && diff_id && (r = file_write(dirfd, DIFF_ID, slice_str(diff_id), 0600)) < 0)
        err_set(e, r, "note what a layer is");
    return r;
}

/* Another image may have the same layer and say that its content is something else. Trees that were
 * made before this was noted are believed. */
static int check_diff_id(struct store *s, const struct tree *t, struct err *e)
{
    const char *diff_id = t->layer ? layer_diff_id(t->layer) : NULL;
    char path[TREE_ID_MAX + sizeof(DIFF_ID)];
    cleanup_buf struct buf found;

    buf_init(&found, DIGEST_TEXT_MAX);
    snprintf(path, sizeof(path), "%s/" DIFF_ID, t->id);
    if (!diff_id || file_read(s->tree, path, &found) < 0 ||
        slice_eq_str(buf_slice(&found), diff_id))
        return 0;
    return err_say(e, -EBADMSG, "the layer's content is %.*s, and not %s as the image says",
                   (int)found.n, (const char *)found.p, diff_id);
}

static bool is_there(struct store *s, const char *id)
{
    return faccessat(s->tree, id, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* All on disk before the name says that it is whole. */
static int move_in(struct store *s, int dir, const char *tmp, const char *id)
{
    if (syncfs(dir) < 0 || renameat(s->tree, tmp, s->tree, id) < 0)
        return -errno;
    return fsync(s->tree) < 0 ? -errno : 0;
}

static int render(struct store *s, const struct tree *t, struct err *e)
{
    char tmp[TREE_ID_MAX + sizeof(TREE_NEW)];
    cleanup_close int dir = -1;

    snprintf(tmp, sizeof(tmp), TREE_NEW "%s", t->id);
    do {
        if (is_there(s, t->id))
            return check_diff_id(s, t, e);
        dir = tree_begin(s, tmp);
    } while (dir == -EAGAIN);
    if (dir < 0)
        return err_set(e, dir, "make a tree");
    int r = is_there(s, t->id) ? 1 : tree_fill(s, t, dir, e);
    if (r == 0) {
        r = move_in(s, dir, tmp, t->id);
        if (r == 0)
            return 0;
        err_set(e, r, "finish a tree");
    }
    file_remove_all(s->tree, tmp);
    return r < 0 ? r : check_diff_id(s, t, e);
}

/* Images often have a layer twice (an empty one, mostly), and overlayfs refuses a folder that it
 * has already. What lies lower is all hidden by the same above it, so it can go. */
static bool has_id(const struct tree_stack *stack, const char *id)
{
    for (size_t i = 0; i < stack->n; i++)
        if (strcmp(stack->ids[i], id) == 0)
            return true;
    return false;
}

/* Puts the tree of implied directories on top of the stack, unless it is empty. */
static int add_directories(struct store *s, struct tree *t, struct tree_stack *stack, struct err *e)
{
    cleanup_free char *mark = xasprintf("%s/" NEEDED, t->id);
    const int r = render(s, t, e);

    if (r < 0)
        return r;
    if (faccessat(s->tree, mark, F_OK, 0) < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "open tree %s", t->id);
    memmove(stack->ids + 1, stack->ids, stack->n++ * sizeof *stack->ids);
    stack->ids[0] = t->id;
    return 0;
}

int tree_render(struct store *s, struct arena *a, const struct image *image, bool merged,
                struct tree_stack *ret, struct err *e)
{
    struct tree *trees;
    size_t n;
    int r = tree_open(s, e);

    r = r < 0 ? r : tree_list(s, a, image, merged, &trees, &n, e);
    if (r < 0)
        return r;
    *ret = (struct tree_stack){.ids = arena_alloc(a, n * sizeof(char *))};
    if (!ret->ids)
        return err_set(e, -ENOMEM, "%zu trees", n);
    for (size_t i = 0; i < n && !trees[i].over; i++) {
        if (has_id(ret, trees[i].id))
            continue;
        r = render(s, &trees[i], e);
        if (r < 0)
            return err_wrap(e, r, "render image '%s'", image->manifest.name);
        ret->ids[ret->n++] = trees[i].id;
        if (trees[i].layer && hides_all_below(s, trees[i].id))
            break;
    }
    if (n > 1 && (r = add_directories(s, &trees[n - 1], ret, e)) < 0)
        return err_wrap(e, r, "render image '%s'", image->manifest.name);
    return ret->n > TREE_STACK_MAX ? tree_render(s, a, image, true, ret, e) : 0;
}
