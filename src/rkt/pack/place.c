#include "rkt/pack/place.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/xattr.h>

#include "rkt/pack/entry.h"
#include "rkt/pack/name.h"

#define LINKS_MAX   40 /* The kernel follows as many in one path. */
#define ACL_ACCESS  "system.posix_acl_access"
#define ACL_DEFAULT "system.posix_acl_default"

bool xattr_is_acl(const char *name)
{
    return strcmp(name, ACL_ACCESS) == 0 || strcmp(name, ACL_DEFAULT) == 0;
}

void place_init(struct place *p, int root, bool makes_targets)
{
    p->makes_targets = makes_targets;
    p->root = root;
    p->fd = -1;
    p->path[0] = 0;
}

void place_forget(struct place *p)
{
    if (p->fd >= 0)
        close(p->fd);
    p->fd = -1;
}

void place_deinit(struct place *p)
{
    place_forget(p);
}

int open_beneath(int root, const char *path, int flags)
{
    struct open_how how = {.flags = (uint64_t)(flags | O_CLOEXEC),
                           .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    long fd;

    do /* EAGAIN: something was renamed meanwhile, so '..' in a link could not be trusted */
        fd = syscall(SYS_openat2, root, *path ? path : ".", &how, sizeof(how));
    while (fd < 0 && (errno == EAGAIN || errno == EINTR));
    return fd < 0 ? -errno : (int)fd;
}

/* Makes and opens a directory for which the archive has no entry. Neither the umask nor a default
 * ACL counts. */
static int make_implied(int dir, const char *name)
{
    struct stat st;

    if (mkdirat(dir, name, 0755) < 0)
        return -errno;
    cleanup_close int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0 || fchmod(fd, 0755 | (st.st_mode & S_ISGID)) < 0)
        return -errno;
    if (fgetxattr(fd, ACL_DEFAULT, NULL, 0) > 0 &&
        (fremovexattr(fd, ACL_DEFAULT) < 0 ||
         (fremovexattr(fd, ACL_ACCESS) < 0 && errno != ENODATA) || fchmod(fd, 0755) < 0))
        return -errno;
    return take_fd(&fd);
}

/* A layer may delete a directory and then put files into a new one, without an entry for that. */
static int replace_whiteout(int dir, const char *name)
{
    struct stat st;

    if (fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return -errno;
    if (!S_ISCHR(st.st_mode) || st.st_rdev != 0)
        return -ENOTDIR;
    cleanup_close int fd = unlinkat(dir, name, 0) < 0 ? -errno : make_implied(dir, name);
    return fd < 0 ? fd : folder_make_opaque(fd) ?: take_fd(&fd);
}

static bool is_too_deep(const char *path)
{
    char clean[PATH_MAX];

    return name_resolve(path, clean, NULL) < 0;
}

static int open_or_make(int root, const char *path, unsigned *links);

/* Makes the directory that a link names. The link lies in dir, whose path is parent. links counts
 * those that were followed, and is NULL if none may be. */
static int make_target(int root, const char *parent, int dir, const char *name, unsigned *links)
{
    char target[PATH_MAX] = "";

    if (readlinkat(dir, name, target, sizeof target - 1) < 0)
        return errno == EINVAL ? replace_whiteout(dir, name) : -errno;
    if (!links)
        return -ENOENT;
    if (++*links > LINKS_MAX)
        return -ELOOP;
    cleanup_free char *path = xasprintf("%s/%s", *target == '/' ? "" : parent, target);
    return open_or_make(root, path, links);
}

/* Opens a directory, after making those on the way that are missing. Each step is resolved from the
 * root, so that no ".." of a link's target can leave it. */
static int open_or_make(int root, const char *path, unsigned *links)
{
    int fd = open_beneath(root, path, O_RDONLY | O_DIRECTORY);

    if (fd != -ENOENT && fd != -ENOTDIR)
        return fd;
    fd = open_beneath(root, "", O_RDONLY | O_DIRECTORY);
    for (size_t at = 0, end; fd >= 0 && path[at]; at = end + (path[end] == '/')) {
        end = at + strcspn(path + at, "/");
        cleanup_free char *parent = xasprintf("%.*s", (int)at, path);
        cleanup_free char *step = xasprintf("%.*s", (int)end, path);
        cleanup_close int dir = fd;
        fd = open_beneath(root, step, O_RDONLY | O_DIRECTORY);
        if (fd == -ENOENT || fd == -ENOTDIR)
            fd = is_too_deep(step) ? -ENAMETOOLONG : make_implied(dir, step + at);
        if (fd == -EEXIST)
            fd = make_target(root, parent, dir, step + at, links);
    }
    return fd;
}

/* Splits a path: its parent to out, its last part returned. */
static const char *split(const char *path, char out[static PATH_MAX])
{
    const char *slash = strrchr(path, '/');

    snprintf(out, PATH_MAX, "%.*s", slash ? (int)(slash - path) : 0, path);
    return slash ? slash + 1 : path;
}

int place_of(struct place *p, const char *path, const char **ret_name)
{
    char parent[PATH_MAX];

    *ret_name = split(path, parent);
    if (p->fd >= 0 && strcmp(parent, p->path) == 0)
        return p->fd;
    place_forget(p);
    p->fd = open_or_make(p->root, parent, p->makes_targets ? &(unsigned){0} : NULL);
    memcpy(p->path, parent, sizeof(parent));
    return p->fd;
}

int place_open(const struct place *p, const char *path, const char **ret_name)
{
    char parent[PATH_MAX];

    *ret_name = split(path, parent);
    return open_beneath(p->root, parent, O_RDONLY | O_DIRECTORY);
}
