/* image_rm: removing images, and what nobody needs any more. */
#include "base/clock.h"
#include "rkt/cli/cmd_image.h"
#include "rkt/cli/image_find.h"
#include "rkt/pod/pod.h"
#include "rkt/store/tree.h"

struct removals {
    unsigned done, failed;
};

static int report(const struct removals *count, struct err *e)
{
    if (count->done)
        cli_note("%u image(s) successfully removed", count->done);
    return count->failed ? err_say(e, -EIO, "%u image(s) cannot be removed", count->failed) : 0;
}

static void remove_one(struct store *s, const char *key, struct removals *count)
{
    struct err e = {0};
    const int r = store_remove(s, key, &e);

    if (r < 0) {
        cli_note("%s", e.msg);
        count->failed += r != -ENOENT; /* Another command may have removed it meanwhile. */
        return;
    }
    printf("successfully removed aci for image: \"%s\"\n", key);
    count->done++;
}

/* The key of what is meant; of a record that is damaged, the ID itself says which. */
static bool find_key(const struct rkt *rkt, struct store *s, struct arena *a, const char *text,
                     char key[IMAGE_KEY_MAX])
{
    struct err e = {0};
    struct image image;
    int r = image_find(rkt, s, a, text, &image, &e);

    snprintf(key, IMAGE_KEY_MAX, "%s", r == 0 ? image.key : text);
    if (r < 0 && r != -EBADMSG)
        cli_note("%s", e.msg);
    return r == 0 || r == -EBADMSG;
}

int image_rm_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    cleanup_store struct store *s = NULL;
    char key[IMAGE_KEY_MAX];
    struct removals count = {0};
    struct arena a;

    if (argc < 1)
        return err_say(e, -EINVAL, "must provide at least one image ID");
    int rc = store_open(r, &s, e);
    if (rc < 0)
        return rc;
    arena_init(&a, IMAGES_MEMORY_MAX);
    for (int i = 0; i < argc; i++) {
        if (find_key(r, s, &a, argv[i], key))
            remove_one(s, key, &count);
        arena_reset(&a);
    }
    arena_deinit(&a);
    return report(&count, e);
}

/* ---- gc ---- */

static void say_removed(const char *id)
{
    cli_note("removed treestore \"%s\"", id);
}

static bool runs(const struct rkt *r, const struct pod_id *ids, size_t n, const char *key)
{
    for (size_t i = 0; i < n; i++)
        if (pod_runs_image(r, &ids[i], key))
            return true;
    return false;
}

static int remove_unused(const struct rkt *r, struct store *s, uint64_t grace_ns, struct arena *a,
                         struct err *e)
{
    uint64_t now = clock_wall_ns(&clock_system);
    cleanup_free struct pod_id *ids = NULL;
    struct image *list;
    size_t n, npods;
    struct removals count = {0};
    int rc = store_list(s, a, &list, &n, e);

    rc = rc < 0 ? rc : pod_list(r, PLACE_RUN, PLACE_RUN, &ids, &npods, e);
    for (size_t i = 0; rc == 0 && i < n; i++)
        if (list[i].used_ns + grace_ns < now && !runs(r, ids, npods, list[i].key))
            remove_one(s, list[i].key, &count);
    return rc < 0 ? rc : report(&count, e);
}

int image_gc_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct image_gc_flags *f = flags;
    cleanup_store struct store *s = NULL;
    struct arena a;

    if (argc > 0)
        return err_say(e, ERR_USAGE, "gc takes no arguments; 'rkt image rm' removes single images");
    int rc = store_open(r, &s, e);
    if (rc < 0)
        return rc;
    if (geteuid() == 0)
        rc = tree_gc(s, say_removed, e);
    else
        cli_note("rendered images stay: only root can remove them");
    if (rc < 0)
        return rc;
    arena_init(&a, IMAGES_MEMORY_MAX);
    rc = remove_unused(r, s, f->grace_ns, &a, e);
    arena_deinit(&a);
    rc = rc < 0 ? rc : store_sweep(s, e);
    return rc == -EBUSY ? 0 : rc; /* the next one takes what is left */
}
