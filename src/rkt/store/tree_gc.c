/* tree_gc: removing trees that no pod refers to. */
#include <dirent.h>
#include <sys/file.h>

#include "base/file.h"
#include "rkt/store/tree_internal.h"

#define IDS_MAX            (128 << 10)        /* of one app: a line for each layer or volume */
#define TREE_GONE          TREE_NEW "gone-"   /* begins the names of trees that are being removed */
#define RESOLVE_MEMORY_MAX ((size_t)64 << 20) /* the records that one image is made of */

typedef int see_fn(void *ctx, int dirfd, const char *name);

/* Calls see for each name in the folder; one that is not there is empty. */
static int each(int dirfd, const char *path, see_fn *see, void *ctx)
{
    int fd = openat(dirfd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *entry;
    int r = d || errno == ENOENT || errno == ENOTDIR ? 0 : -errno;

    if (!d)
        return r;
    while (r == 0 && (entry = file_next_entry(d, &r)))
        if (entry->d_name[0] != '.')
            r = see(ctx, fd, entry->d_name);
    closedir(d);
    return r;
}

static int see_ids(void *ctx, int dirfd, const char *app, const char *file)
{
    cleanup_free char *path = xasprintf("%s/%s", app, file);
    cleanup_buf struct buf b;

    buf_init(&b, IDS_MAX);
    int r = file_read(dirfd, path, &b);
    if (r < 0)
        return r == -ENOENT ? 0 : r;
    for (size_t at = 0; at < b.n;) {
        const uint8_t *end = memchr(b.p + at, '\n', b.n - at);
        size_t n = end ? (size_t)(end - b.p) - at : b.n - at;
        char *id = strndup((char *)b.p + at, n);
        if (!id)
            return -ENOMEM;
        free(map_put(ctx, slice_str(id), id));
        at += n + 1;
    }
    return 0;
}

static int see_app(void *ctx, int dirfd, const char *name)
{
    return see_ids(ctx, dirfd, name, "treeStoreID") ?: see_ids(ctx, dirfd, name, TREE_VOLUMES_FILE);
}

static int see_pod(void *ctx, int dirfd, const char *name)
{
    cleanup_free char *path = xasprintf("%s/appsinfo", name);
    return each(dirfd, path, see_app, ctx);
}

int tree_find_used(struct store *s, struct map *ret)
{
    /* In the order in which pods move, so that none is missed while it does. */
    static const char *const states[] = {"embryo", "prepare",        "prepared",
                                         "run",    "exited-garbage", "garbage"};
    cleanup_free char *path = xasprintf("%s/pods", s->dir);
    cleanup_close int pods = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int r = pods < 0 && errno != ENOENT ? -errno : 0;

    map_init(ret, (uint64_t[2]){0, 0});
    for (size_t i = 0; i < ARRAY_LEN(states) && r == 0 && pods >= 0; i++)
        r = each(pods, states[i], see_pod, ret);
    return r;
}

void tree_free_used(struct map *used)
{
    map_for_each (it, used)
        free(it->value);
    map_deinit(used);
}

struct sweep {
    const struct map *used;
    void (*removed)(const char *id);
    int failure; /* the first one, which e describes */
    struct err *e;
};

/* A tree that cannot be removed does not keep the others. */
static int remove_tree(void *ctx, int dirfd, const char *id)
{
    struct sweep *w = ctx;
    struct err *e = w->failure < 0 ? NULL : w->e;

    assert(id); /* for a compiler that looks for NULL on the way to printf (gcc with sanitizers) */
    bool left = strncmp(id, TREE_NEW, strlen(TREE_NEW)) == 0; /* of who was killed */
    cleanup_free char *tmp = xasprintf("%s%s", left ? "" : TREE_GONE, id);

    if (map_get(w->used, slice_str(id)))
        return 0;
    /* Half a tree must not keep its name. */
    int r = !left && renameat(dirfd, id, dirfd, tmp) < 0 ? err_set(e, -errno, "rename '%s'", id)
                                                         : file_remove_tree(dirfd, tmp, e);
    if (r == 0 && !left && w->removed)
        w->removed(id);
    w->failure = w->failure < 0 ? w->failure : r;
    return 0;
}

int tree_gc(struct store *s, void (*removed)(const char *id), struct err *e)
{
    struct map used;
    struct sweep w = {.used = &used, .removed = removed, .e = e};
    int r = tree_open(s, e);

    if (r < 0)
        return r;
    if (flock(s->tree, LOCK_EX) < 0) /* nobody renders, and all who did have their pods */
        return err_set(e, -errno, "wait for others to render");
    r = tree_find_used(s, &used);
    if (r == 0)
        r = each(s->tree, ".", remove_tree, &w);
    tree_free_used(&used);
    flock(s->tree, LOCK_SH);
    if (w.failure < 0)
        return err_wrap(e, w.failure, "remove unreferenced trees in '%s/cas/tree'", s->dir);
    return r < 0 ? err_set(e, r, "remove unreferenced trees") : 0;
}

struct prune {
    struct store *store;
    struct map of_pods, of_images;
    bool kept_for_pods;
};

/* An image whose dependencies are missing has no tree that could be used again. */
static int see_image(void *ctx, const struct image *image)
{
    struct prune *p = ctx;
    struct arena a;

    arena_init(&a, RESOLVE_MEMORY_MAX);
    for (int merged = 0; merged <= 1; merged++) {
        struct tree *trees;
        size_t n;
        if (tree_list(p->store, &a, image, merged, &trees, &n, NULL) < 0)
            break;
        for (size_t i = 0; i < n; i++) {
            char *id = xstrdup(trees[i].id);
            free(map_put(&p->of_images, slice_str(id), id));
        }
    }
    arena_deinit(&a);
    return 0;
}

static bool is_gone(const char *id)
{
    return strncmp(id, TREE_GONE, strlen(TREE_GONE)) == 0;
}

static int rename_unused(void *ctx, int dirfd, const char *id)
{
    struct prune *p = ctx;
    cleanup_free char *gone = xasprintf(TREE_GONE "%s", id);

    if (is_gone(id) || map_get(&p->of_images, slice_str(id)))
        return 0;
    if (map_get(&p->of_pods, slice_str(id))) {
        p->kept_for_pods = true;
        return 0;
    }
    return renameat(dirfd, id, dirfd, gone) < 0 ? -errno : 0;
}

static int remove_gone(void *ctx, int dirfd, const char *id)
{
    int *failure = ctx, r = is_gone(id) ? file_remove_all(dirfd, id) : 0;

    *failure = *failure ?: r;
    return 0;
}

int tree_prune(struct store *s, struct err *e)
{
    struct prune p = {.store = s};
    int r = tree_open(s, e);

    if (r < 0)
        return r;
    if (flock(s->tree, LOCK_EX | LOCK_NB) < 0) { /* This has given up the shared lock. */
        flock(s->tree, LOCK_SH);
        return 1;
    }
    map_init(&p.of_images, (uint64_t[2]){0, 0});
    r = tree_find_used(s, &p.of_pods);
    r = r < 0 ? r : store_each(s, see_image, &p, NULL);
    r = r < 0 ? r : each(s->tree, ".", rename_unused, &p);
    tree_free_used(&p.of_pods);
    tree_free_used(&p.of_images);
    flock(s->tree, LOCK_SH);
    int listed = each(s->tree, ".", remove_gone, &r);
    if (r < 0 || listed < 0)
        return err_set(e, r ?: listed, "remove unreferenced trees in '%s/cas/tree'", s->dir);
    return p.kept_for_pods;
}
