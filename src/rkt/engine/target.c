#include "rkt/engine/target.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/slice.h"

#define LINKS_MAX 8 /* that lead to what is not there, one after the other */
/* openat2 says EAGAIN when any rename or mount on the machine coincides with it. */
#define TRIES 4096

static int open_as(int rootfd, const char *path, uint64_t flags, uint64_t resolve)
{
    struct open_how how = {.flags = O_CLOEXEC | flags, .resolve = resolve | RESOLVE_NO_MAGICLINKS};
    long fd = -1;

    for (int i = 0; i < TRIES; i++) {
        fd = syscall(SYS_openat2, rootfd, path, &how, sizeof(how));
        if (fd >= 0 || errno != EAGAIN)
            break;
    }
    return fd < 0 ? -errno : (int)fd;
}

static int open_in(int rootfd, const char *path, uint64_t flags, uint64_t resolve)
{
    return open_as(rootfd, path, O_PATH | flags, resolve);
}

int target_find(int rootfd, const char *path)
{
    return open_in(rootfd, path, 0, RESOLVE_IN_ROOT);
}

int target_look(const char *path, int flags)
{
    return open_as(AT_FDCWD, path, (uint64_t)flags, 0);
}

static int make_in(int parent, const char *name, bool folder)
{
    if (folder)
        return mkdirat(parent, name, 0755) < 0 && errno != EEXIST ? -errno : 0;
    cleanup_close int fd =
        openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0644);
    return fd < 0 && errno != EEXIST ? -errno : 0;
}

static int open_deep(int rootfd, const char *path, bool folder, unsigned links);

/* A link may lead to what is not there yet, as /etc/resolv.conf does in images made for systemd:
 * that is made where the link says. dir: the n bytes of path before the link's name; rest: what
 * follows it. */
static int make_beyond(int rootfd, int parent, const char *name, struct slice dir, const char *rest,
                       bool folder, unsigned links)
{
    char to[PATH_MAX];
    ssize_t n = readlinkat(parent, name, to, sizeof(to) - 1);

    if (n <= 0 || links == 0)
        return n <= 0 ? -ENOENT : -ELOOP;
    to[n] = 0;
    cleanup_free char *next =
        to[0] == '/' ? xasprintf("%s/%s", to, rest)
                     : xasprintf("%.*s/%s/%s", (int)dir.n, (const char *)dir.p, to, rest);
    return open_deep(rootfd, next, folder, links - 1);
}

/* Goes down the path, one name more at a time, always from the root: a ".." or a link on the way
 * means what it means to the app. But where an image's link to nothing has led here, volumes are
 * not entered: the image could make files in them. */
static int make_path(int rootfd, char *path, bool folder, unsigned links)
{
    const uint64_t resolve = RESOLVE_IN_ROOT | (links < LINKS_MAX ? RESOLVE_NO_XDEV : 0);
    cleanup_close int parent = open_in(rootfd, ".", 0, RESOLVE_IN_ROOT);

    for (char *name = path; *name && parent >= 0;) {
        char *end = name + strcspn(name, "/"), *rest = end + strspn(end, "/"), after = *end;
        *end = 0;
        int fd = open_in(rootfd, path, 0, resolve);
        if (fd == -ENOENT) {
            int r = make_in(parent, name, folder || *rest);
            fd = r < 0 ? r : open_in(rootfd, path, 0, resolve);
        }
        if (fd == -ENOENT)
            return make_beyond(rootfd, parent, name, slice_of(path, (size_t)(name - path)), rest,
                               folder, links);
        close(parent);
        parent = fd;
        *end = after;
        name = rest;
    }
    return take_fd(&parent);
}

static int open_deep(int rootfd, const char *path, bool folder, unsigned links)
{
    int fd = open_in(rootfd, path, 0, RESOLVE_IN_ROOT);

    if (fd != -ENOENT)
        return fd;
    cleanup_free char *copy = xstrdup(path + strspn(path, "/"));
    return make_path(rootfd, copy, folder, links);
}

int target_open(int rootfd, const char *path, bool folder)
{
    return open_deep(rootfd, path, folder, LINKS_MAX);
}

/* Cuts off the last name. */
static void go_up(char *path)
{
    size_t n = strlen(path);

    while (n && path[n - 1] != '/')
        n--;
    while (n && path[n - 1] == '/')
        n--;
    path[n] = 0;
}

int target_place(int rootfd, const char *path, char **ret)
{
    cleanup_free char *head = xstrdup(path);
    char number[32], base[PATH_MAX];
    int r;

    /* -ENOTDIR, -ELOOP: there is no way further; who mounts there will say so. */
    while ((r = open_in(rootfd, *head ? head : ".", 0, RESOLVE_IN_ROOT)) < 0) {
        if (!*head || (r != -ENOENT && r != -ENOTDIR && r != -ELOOP))
            return r;
        go_up(head);
    }
    cleanup_close int fd = r;
    snprintf(number, sizeof(number), "/proc/self/fd/%d", fd);
    ssize_t n = readlink(number, base, sizeof(base));
    if (n < 0 || n == sizeof(base))
        return n < 0 ? -errno : -ENAMETOOLONG;
    n = n == 1 ? 0 : n; /* "/" */
    *ret = xasprintf("%.*s%s", (int)n, base, path + strlen(head));
    return 0;
}

int target_open_top(int rootfd, const char *name, mode_t mode)
{
    int fd = open_in(rootfd, name, O_DIRECTORY, RESOLVE_NO_SYMLINKS | RESOLVE_BENEATH);

    if (fd != -ENOENT)
        return fd;
    if (mkdirat(rootfd, name, mode) < 0 || fchmodat(rootfd, name, mode, 0) < 0)
        return -errno;
    return open_in(rootfd, name, O_DIRECTORY, RESOLVE_NO_SYMLINKS | RESOLVE_BENEATH);
}
