/* tar_out_folder: a folder into an archive. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/capability.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>

#include "rkt/pack/libarchive.h"
#include "rkt/pack/name.h"
#include "rkt/pack/tar_out.h"
#include "rkt/pack/unpack.h"

#define PIECE           (256 << 10)
#define XATTR_NAMES_MAX 4096
#define XATTR_MAX       (64 << 10)

struct walk {
    struct tar_out *t;
    struct err *e;
    uint8_t *piece;
};

/* ---- one entry ---- */

/* The name under which the same file is in the archive already, or NULL. */
static const char *linked_name(struct tar_out *t, const struct stat *st, const char *path)
{
    struct {
        uint64_t dev, ino;
    } key = {st->st_dev, st->st_ino};
    const char *before;

    if (S_ISDIR(st->st_mode) || st->st_nlink < 2)
        return NULL;
    before = map_get(&t->links, slice_of(&key, sizeof(key)));
    if (before)
        return before + sizeof(key);
    char *value = xmalloc(sizeof(key) + strlen(path) + 1); /* the key, then the name */
    memcpy(value, &key, sizeof(key));
    memcpy(value + sizeof(key), path, strlen(path) + 1);
    map_put(&t->links, slice_of(value, sizeof(key)), value);
    return NULL;
}

static uint32_t unshift(struct id_shift shift, uint32_t id)
{
    return id >= shift.first && id - shift.first < shift.count ? id - shift.first : id;
}

/* Capabilities that were set in a user namespace end with the id of its root, and hold only there
 * (capabilities(7), version 3). Returns the new size. */
static ssize_t unshift_capabilities(struct id_shift shift, uint8_t *value, ssize_t size)
{
    if (size != XATTR_CAPS_SZ_3 || unshift(shift, get_le32(value + XATTR_CAPS_SZ_2)) != 0)
        return size;
    put_le32(value, (get_le32(value) & VFS_CAP_FLAGS_MASK) | VFS_CAP_REVISION_2);
    return XATTR_CAPS_SZ_2;
}

static void add_xattrs(struct id_shift shift, struct archive_entry *entry, int fd, uint8_t *value)
{
    char names[XATTR_NAMES_MAX];
    ssize_t n = fd < 0 ? 0 : flistxattr(fd, names, sizeof(names));

    for (char *name = names; n > 0 && name < names + n; name += strlen(name) + 1) {
        if (strncmp(name, "user.", 5) != 0 && strcmp(name, "security.capability") != 0)
            continue;
        ssize_t size = fgetxattr(fd, name, value, XATTR_MAX);
        if (strcmp(name, "security.capability") == 0)
            size = unshift_capabilities(shift, value, size);
        if (size >= 0)
            libarchive()->entry_xattr_add_entry(entry, name, value, (size_t)size);
    }
}

/* Exactly size bytes, whatever happens to the file meanwhile: the header has said so. */
static int add_content(struct walk *w, int fd, const char *path, int64_t size)
{
    while (size > 0) {
        size_t want = (size_t)MIN(size, (int64_t)PIECE);
        ssize_t n = read(fd, w->piece, want);
        if (n < 0)
            return err_set(w->e, -errno, "read '%s'", path);
        if (n == 0)
            return err_say(w->e, -EIO, "'%s' became shorter while it was read", path);
        int r = tar_out_data(w->t, w->piece, (size_t)n, w->e);
        if (r < 0)
            return r;
        size -= n;
    }
    return 0;
}

static int describe(struct walk *w, struct archive_entry *entry, int dir, const char *name,
                    const char *path, const struct stat *st)
{
    const char *link = linked_name(w->t, st, path);

    libarchive()->entry_copy_pathname(entry, *path ? path : ".");
    libarchive()->entry_copy_stat(entry, st);
    libarchive()->entry_set_uid(entry, unshift(w->t->shift, st->st_uid));
    libarchive()->entry_set_gid(entry, unshift(w->t->shift, st->st_gid));
    libarchive()->entry_set_size(entry, S_ISREG(st->st_mode) ? st->st_size : 0);
    if (link) {
        libarchive()->entry_set_size(entry, 0);
        libarchive()->entry_copy_hardlink(entry, link);
    } else if (S_ISLNK(st->st_mode)) {
        char target[PATH_MAX];
        ssize_t n = readlinkat(dir, name, target, sizeof(target) - 1);
        if (n < 0)
            return err_set(w->e, -errno, "read the link '%s'", path);
        target[n] = 0;
        libarchive()->entry_copy_symlink(entry, target);
    }
    return link ? 1 : 0;
}

/* fd: of files and folders, else -1. */
static int add_entry(struct walk *w, int dir, const char *name, const char *path, int fd,
                     const struct stat *st)
{
    struct archive_entry *entry = libarchive()->entry_new();
    int linked = describe(w, entry, dir, name, path, st);

    if (linked == 0)
        add_xattrs(w->t->shift, entry, fd, w->piece);
    int r = linked < 0 ? linked : tar_out_header(w->t, entry, w->e);
    libarchive()->entry_free(entry);
    return r < 0 || linked || !S_ISREG(st->st_mode) ? r : add_content(w, fd, path, st->st_size);
}

/* ---- the folder ---- */

static int is_entry(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* By bytes, so that no locale changes the archive. */
static int by_name(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int add_any(struct walk *w, int dir, const char *name, const char *path, unsigned depth);

static int add_inside(struct walk *w, int fd, const char *path, unsigned depth)
{
    struct dirent **list;
    int n = scandirat(fd, ".", &list, is_entry, by_name), r = 0;

    if (n < 0)
        return err_set(w->e, -errno, "read folder '%s'", path);
    for (int i = 0; i < n; i++) {
        if (r == 0) {
            cleanup_free char *inner = xasprintf("%s%s%s", path, *path ? "/" : "", list[i]->d_name);
            r = add_any(w, fd, list[i]->d_name, inner, depth + 1);
        }
        free(list[i]);
    }
    free(list);
    return r;
}

static int add_any(struct walk *w, int dir, const char *name, const char *path, unsigned depth)
{
    struct stat st;
    cleanup_close int fd = -1;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return err_set(w->e, -errno, "look at '%s'", path);
    if (S_ISSOCK(st.st_mode))
        return 0;
    if (depth > UNPACK_DEPTH_MAX)
        return err_say(w->e, -ELOOP, "'%s' is too deep", path);
    if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) {
        fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        if (fd < 0 || fstat(fd, &st) < 0)
            return err_set(w->e, -errno, "open '%s'", path);
    }
    int r = add_entry(w, dir, name, path, fd, &st);
    return r < 0 || !S_ISDIR(st.st_mode) ? r : add_inside(w, fd, path, depth);
}

int tar_out_folder(struct tar_out *t, int dirfd, const char *prefix, struct err *e)
{
    cleanup_free uint8_t *piece = xmalloc(PIECE);
    struct walk w = {t, e, piece};

    return add_any(&w, dirfd, ".", prefix, 0);
}
