/* usage: how much of the disk the store takes. */
#include <fts.h>
#include <sys/file.h>

#include "base/file.h"
#include "rkt/store/tree_internal.h"

#define USAGE_FILE     "usage" /* the file beside a tree's rootfs that caches "BYTES INODES" */
#define USAGE_TEXT_MAX 48      /* room for two numbers of 20 digits */

#define LEVEL_TREE 2 /* the depth of tree/ID below the directory cas */

/* A tree no longer changes once it has its final name. */
static bool is_finished_tree(const FTSENT *f)
{
    return f->fts_level == LEVEL_TREE && strcmp(f->fts_parent->fts_name, "tree") == 0 &&
           f->fts_parent->fts_statp->st_uid == 0 &&
           strncmp(f->fts_name, TREE_NEW, strlen(TREE_NEW)) != 0;
}

static bool add_cached(const char *tree, struct disk_usage *total)
{
    cleanup_free char *path = xasprintf("%s/" USAGE_FILE, tree);
    cleanup_buf struct buf text = {.max = USAGE_TEXT_MAX};
    char *rest;

    if (file_read(AT_FDCWD, path, &text) < 0 || !text.n || !buf_cstr(&text))
        return false;
    total->bytes += strtoull(buf_cstr(&text), &rest, 10);
    total->inodes += strtoull(rest, NULL, 10);
    return true;
}

/* The lock keeps the file out of a tree that is being removed. After a failure the tree is walked
 * again the next time. */
static void write_cache(const char *cas, const char *id, struct disk_usage usage)
{
    cleanup_free char *trees = xasprintf("%s/tree", cas), *path = xasprintf("%s/" USAGE_FILE, id);
    cleanup_free char *text = xasprintf("%" PRIu64 " %" PRIu64, usage.bytes, usage.inodes);
    cleanup_close int fd = open(trees, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) == 0)
        (void)file_write(fd, path, slice_str(text), 0600);
}

static int walk(FTS *fts, const char *cas, struct disk_usage *total)
{
    struct disk_usage before = {0}; /* the running total when the walk entered the current tree */
    FTSENT *f;

    while ((f = fts_read(fts))) {
        if (f->fts_info == FTS_NS || f->fts_info == FTS_DNR || f->fts_info == FTS_ERR) {
            /* These errors are ignored: files come and go, and an image may have paths that are too
             * long to name. */
            if (f->fts_errno != ENOENT && f->fts_errno != ENAMETOOLONG)
                return -f->fts_errno;
            continue;
        }
        if (f->fts_info == FTS_DP) {
            if (f->fts_number)
                write_cache(cas, f->fts_name,
                            (struct disk_usage){total->bytes - before.bytes,
                                                total->inodes - before.inodes});
            continue;
        }
        if (f->fts_info == FTS_D && is_finished_tree(f)) {
            if (add_cached(f->fts_path, total)) {
                fts_set(fts, f, FTS_SKIP);
                continue;
            }
            before = *total;
            f->fts_number = 1;
        }
        /* A file with several hard links counts a share of its bytes for each link. */
        const uint64_t names = f->fts_info == FTS_D ? 1 : MAX(f->fts_statp->st_nlink, 1U);
        total->bytes += (uint64_t)f->fts_statp->st_blocks * 512 / names;
        total->inodes++;
    }
    return -errno;
}

int store_usage(const struct rkt *r, struct disk_usage *ret, struct err *e)
{
    cleanup_free char *cas = xasprintf("%s/cas", r->dir);
    FTS *fts = fts_open((char *[]){cas, NULL}, FTS_PHYSICAL | FTS_COMFOLLOW | FTS_NOCHDIR, NULL);

    *ret = (struct disk_usage){0};
    int result = fts ? walk(fts, cas, ret) : -errno;
    if (fts)
        fts_close(fts);
    return result < 0 ? err_set(e, result, "measure '%s'", cas) : 0;
}
