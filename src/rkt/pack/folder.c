/* folder: the folders of an archive. Their times and modes are set when all that lies in them is
 * there. */
#include <sys/xattr.h>

#include "base/file.h"
#include "rkt/pack/entry.h"

int folder_make_opaque(int fd)
{
    return fsetxattr(fd, "trusted.overlay.opaque", "y", 1, 0) < 0 ? -errno : 0;
}

static int note(struct unpacking *u, struct archive_entry *entry, const char *path, ino_t inode)
{
    struct late *l = arena_alloc(&u->late_memory, sizeof(*l));
    const char *copy = arena_dup(&u->late_memory, path, strlen(path));

    if (!l || !copy)
        return -ENOMEM;
    *l = (struct late){
        .path = copy,
        .inode = inode,
        .mtime = entry_mtime(entry),
        .uid = (uid_t)libarchive()->entry_uid(entry),
        .gid = (gid_t)libarchive()->entry_gid(entry),
        .mode = libarchive()->entry_perm(entry),
    };
    *u->late_end = l;
    u->late_end = &l->next;
    return 0;
}

/* Makes it in place of something else. Where that said "gone", what lies below stays gone. */
static int replace(struct unpacking *u, int dir, const char *name, const struct stat *st)
{
    bool was_whiteout = S_ISCHR(st->st_mode) && st->st_rdev == 0;

    if (unlinkat(dir, name, 0) < 0 || mkdirat(dir, name, 0755) < 0)
        return -errno;
    cleanup_close int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int r = fd < 0 ? -errno : was_whiteout ? folder_make_opaque(fd) : 0;
    place_forget(&u->place); /* it may have been a link through which the last path went */
    return r;
}

static int make(struct unpacking *u, const char *path)
{
    const char *name;
    struct stat st;
    int dir = place_of(&u->place, path, &name);

    if (dir < 0)
        return dir;
    if (mkdirat(dir, name, 0755) == 0)
        return 0;
    if (errno != EEXIST || fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    return S_ISDIR(st.st_mode) ? 0 : replace(u, dir, name, &st);
}

int folder_make(struct unpacking *u, struct archive_entry *entry, const char *path)
{
    int r = *path ? make(u, path) : 0;
    cleanup_close int fd = r < 0 ? r : open_beneath(u->place.root, path, O_RDONLY | O_DIRECTORY);
    struct stat st;

    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0)
        return -errno;
    return entry_set_xattrs(u, entry, fd) ?: note(u, entry, path, st.st_ino);
}

static int finish(struct unpacking *u, const struct late *l)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, l->mtime};
    cleanup_close int fd =
        open_beneath(u->place.root, l->path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    struct stat st;

    if (fd == -ENOENT || fd == -ENOTDIR || fd == -ELOOP) /* replaced by a later entry */
        return 0;
    if (fd < 0)
        return fd;
    if (fstat(fd, &st) < 0)
        return -errno;
    if (st.st_ino != l->inode)
        return 0;
    int r = entry_set_owner(u, fd, l->uid, l->gid, l->mode);
    return r < 0 ? r : futimens(fd, times) < 0 ? -errno : 0;
}

int folder_finish_all(struct unpacking *u)
{
    int r = 0;

    for (const struct late *l = u->late; l && r == 0; l = l->next)
        r = finish(u, l);
    return r;
}
