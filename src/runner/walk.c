#include "runner/walk.h"

#include <linux/magic.h>
#include <sys/statvfs.h>
#include <sys/vfs.h>

#include "runner/root.h"

#define LINKS_MAX 40 /* The kernel follows at most this many symbolic links in a path. */
#ifndef ST_NOSYMFOLLOW
#define ST_NOSYMFOLLOW 0x2000
#endif

static int walk_from(struct walk *w, const char *path, size_t start, bool follow, unsigned *links,
                     struct err *e);

void walk_deinit(struct walk *w)
{
    if (w->dir >= 0)
        close(take_fd(&w->dir));
}

/* Moves into a directory. O_DIRECTORY also makes an automounter mount it. */
static int enter(struct walk *w, int from, const char *name, int flags, bool is_above_protected)
{
    cleanup_close int fd = openat(from, name, O_PATH | O_DIRECTORY | O_CLOEXEC | flags);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return -errno;
    const bool only_root_writes = st.st_uid == 0 && !(st.st_mode & (S_IWGRP | S_IWOTH));
    walk_deinit(w);
    w->dir = take_fd(&fd);
    w->is_protected = is_above_protected && only_root_writes;
    snprintf(w->name, sizeof w->name, ".");
    return 0;
}

static bool is_entered(const struct walk *w)
{
    return strcmp(w->name, ".") == 0;
}

static int enter_entry(struct walk *w)
{
    return is_entered(w) ? 0 : enter(w, w->dir, w->name, O_NOFOLLOW, w->is_protected);
}

static bool owns(uid_t uid, int dir, const char *name)
{
    struct stat st;

    return fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_uid == uid;
}

static bool owns_entry_or_parent(uid_t uid, const struct walk *w)
{
    return owns(uid, w->dir, w->name) || owns(uid, w->dir, is_entered(w) ? ".." : ".");
}

/* Moves to what an open link leads to. `directory` is the path of the directory that it lies in. */
static int walk_target(struct walk *w, int link, struct slice directory, unsigned *links,
                       struct err *e)
{
    char target[PATH_MAX];
    struct statfs fs;

    if (fstatfs(link, &fs) < 0)
        return -errno;
    if (++*links > LINKS_MAX || (fs.f_flags & ST_NOSYMFOLLOW))
        return err_set(e, -ELOOP, "%.*s%s", (int)directory.n, (const char *)directory.p, w->name);
    /* The text of a link such as /proc/1/root does not say where it leads. */
    if (fs.f_type == PROC_SUPER_MAGIC && enter(w, w->dir, w->name, 0, false) == 0)
        return 0;
    const ssize_t n = readlinkat(link, "", target, sizeof target - 1);
    if (n < 0)
        return -errno;
    target[n] = 0;
    const size_t start = target[0] == '/' ? 0 : directory.n;
    cleanup_free char *path = xasprintf("%.*s%s", (int)start, (const char *)directory.p, target);
    return walk_from(w, path, start, true, links, e);
}

/* Follows the entry if it is a link. Its name begins at path[start]. */
static int follow_entry(struct walk *w, const char *path, size_t start, unsigned *links,
                        struct err *e)
{
    const size_t end = start + strlen(w->name);
    cleanup_close int fd = openat(w->dir, w->name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return errno == ENOENT ? 0 : -errno;
    if (!S_ISLNK(st.st_mode))
        return 0;
    const bool is_trusted = geteuid() != 0 || st.st_uid == 0 || w->is_protected;
    int r = walk_target(w, fd, slice_of(path, start), links, e);
    /* A directory is entered before it is judged, so that no other can take its place. */
    if (r == 0) {
        r = enter_entry(w);
        if (root_is_absent(r) && !path[end])
            r = 0;
    }
    if (r < 0 && !root_is_absent(r))
        return r;
    if (!is_trusted && !owns_entry_or_parent(st.st_uid, w))
        return err_say(e, -ELOOP,
                       "the link %.*s belongs to a user who owns neither the file that it leads to "
                       "nor that file's directory",
                       (int)end, path);
    return r;
}

/* Walks the path from path[start] on. What precedes that leads to w->dir, and serves in messages.
 * Only -ELOOP comes with a message. */
static int walk_from(struct walk *w, const char *path, size_t start, bool follow, unsigned *links,
                     struct err *e)
{
    int r = path[start] == '/' ? enter(w, AT_FDCWD, "/", 0, true) : 0;

    snprintf(w->name, sizeof w->name, ".");
    while (r == 0 && path[start += strspn(path + start, "/")]) {
        const size_t n = strcspn(path + start, "/");

        r = n > NAME_MAX ? -ENAMETOOLONG : enter_entry(w);
        if (r < 0)
            break;
        snprintf(w->name, sizeof w->name, "%.*s", (int)n, path + start);
        if (follow || path[start + n])
            r = follow_entry(w, path, start, links, e);
        start += n;
    }
    return r;
}

int walk_path(const char *path, bool follow, struct walk *ret, struct err *e)
{
    unsigned links = 0;

    assert(ret->dir < 0);
    int r = *path ? 0 : -ENOENT;
    if (r == 0 && *path != '/')
        r = enter(ret, AT_FDCWD, ".", 0, false);
    r = r ?: walk_from(ret, path, 0, follow, &links, e);
    if (r < 0 && r != -ELOOP)
        err_set(e, r, "%s", path);
    assert(r < 0 || ret->dir >= 0);
    return r;
}

int walk_open(const char *path, int flags, struct err *e)
{
    cleanup_walk struct walk w = WALK_INIT;
    const int r = walk_path(path, !(flags & O_NOFOLLOW), &w, e);

    if (r < 0)
        return r;
    const int fd = openat(w.dir, w.name, flags | O_NOFOLLOW | O_CLOEXEC);
    return fd < 0 ? err_set(e, -errno, "%s", path) : fd;
}

/* Returns a descriptor of a file that can be read. */
static int open_readable(const char *path, int flags, struct err *e)
{
    cleanup_close int fd = walk_open(path, flags, e);
    struct stat st;

    if (fd < 0)
        return fd;
    const int r = fstat(fd, &st) < 0 ? -errno : root_check_readable(&st);
    return r < 0 ? root_fail_read(r, path, e) : take_fd(&fd);
}

int walk_open_file(const char *path, struct err *e)
{
    /* O_PATH tells the type without opening a pipe or a device. */
    cleanup_close int probe = open_readable(path, O_PATH, e);

    return probe < 0 ? probe : open_readable(path, O_RDONLY | O_NONBLOCK | O_NOCTTY, e);
}
