/* tree_verify: whether trees are as they were rendered, by rendering them again. */
#include <sys/file.h>

#include "base/file.h"
#include "rkt/pack/compare.h"
#include "rkt/store/content.h"
#include "rkt/store/tree_internal.h"

/* What would be rendered. 1 when it is right. */
static int check_all(struct store *s, const struct content *list, struct err *e)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < list->n; i++)
        r = list->images[i]->is_aci ? store_check_aci(s, list->images[i], e) : 0;
    return r < 0 ? r : 1;
}

/* 0; 1: not rendered; -EBADMSG: differs. */
static int verify(struct store *s, const struct tree *t, struct err *e)
{
    char tmp[TREE_ID_MAX + 16];
    cleanup_close int old = openat(s->tree, t->id, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (old < 0 && errno == ENOENT)
        return t->image->is_aci ? check_all(s, t->image->content, e) : 1;
    if (old < 0)
        return err_set(e, -errno, "open tree %s", t->id);
    snprintf(tmp, sizeof(tmp), TREE_NEW "verify-%s", t->id);
    cleanup_close int new = tree_begin(s, tmp);
    if (new < 0)
        return err_set(e, new, "make a tree to compare with");
    int r = tree_fill(s, t, new, e);
    if (r == 0) {
        cleanup_close int a = openat(new, "rootfs", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        cleanup_close int b = openat(old, "rootfs", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        r = a < 0 || b < 0 ? err_set(e, -errno, "open tree %s", t->id) : compare_folders(a, b, e);
    }
    file_remove_all(s->tree, tmp);
    return r == 1 ? -EBADMSG : r;
}

/* Calls see for the trees of both forms, until it fails. */
static int each_tree(struct store *s, struct arena *a, const struct image *image,
                     int (*see)(struct store *s, const struct tree *t, struct err *e),
                     struct err *e)
{
    struct tree *trees;
    size_t n;
    int none = 1, r = tree_open(s, e);

    for (int merged = 0; r >= 0 && merged <= !image->is_aci; merged++) {
        r = tree_list(s, a, image, merged, &trees, &n, e);
        for (size_t i = 0; r >= 0 && i < n; i++) {
            r = see(s, &trees[i], e);
            none = r == 0 ? 0 : none;
        }
    }
    return r < 0 ? r : none;
}

int tree_verify(struct store *s, struct arena *a, const struct image *image, struct err *e)
{
    return each_tree(s, a, image, verify, e);
}

static int drop(struct store *s, const struct tree *t, struct err *e)
{
    char tmp[TREE_ID_MAX + 16];
    struct map used;
    int r = tree_find_used(s, &used);

    bool in_use = map_get(&used, slice_str(t->id));
    tree_free_used(&used);
    if (r < 0)
        return err_set(e, r, "find out which trees the pods use");
    if (in_use)
        return err_say(e, -EBUSY,
                       "pods use what was rendered: remove them with 'rkt rm' or 'rkt gc'");
    snprintf(tmp, sizeof(tmp), TREE_NEW "drop-%s", t->id);
    r = file_remove_tree(s->tree, tmp, e);
    if (r == 0 && renameat(s->tree, t->id, s->tree, tmp) < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "remove tree %s", t->id);
    r = r < 0 ? r : file_remove_tree(s->tree, tmp, e);
    return r < 0 ? err_wrap(e, r, "in '%s/cas/tree'", s->dir) : 0;
}

int tree_drop(struct store *s, struct arena *a, const struct image *image, struct err *e)
{
    int r = tree_open(s, e);

    if (r < 0)
        return r;
    if (flock(s->tree, LOCK_EX) < 0) /* who has rendered one has a pod that says so by now */
        return err_set(e, -errno, "wait for others to render");
    r = each_tree(s, a, image, drop, e);
    flock(s->tree, LOCK_SH);
    return r < 0 ? r : 0;
}
