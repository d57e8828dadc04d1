#include "rkt/pack/merge.h"

#include <dirent.h>
#include <sys/xattr.h>

#include "base/file.h"
#include "rkt/pack/name.h"
#include "rkt/pack/place.h"

#define XATTR_NAMES_MAX 4096
#define XATTR_MAX       (64 << 10) /* the kernel's */

struct merge {
    int to, from; /* a folder here and there */
    struct err *e;
};

typedef int step(const struct merge *m, const char *name);

/* Each name in the folder behind fd, which stays open. Names may vanish meanwhile. */
static int each(int fd, step *take, const struct merge *m)
{
    int own = openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = own < 0 ? NULL : fdopendir(own);
    struct dirent *entry;
    int r = 0;

    if (!d)
        return -errno;
    while (r == 0 && (entry = file_next_entry(d, &r)))
        r = take(m, entry->d_name);
    closedir(d);
    return r;
}

static int remove_below(const struct merge *m, const char *name)
{
    return file_remove_all(m->to, name);
}

static int take_whiteout(const struct merge *m, const char *name)
{
    const char *gone;
    int r = name_whiteout(name, &gone);

    if (r < 0)
        return err_say(m->e, r, "a whiteout of '%s'", name);
    if (r == WHITEOUT_NONE)
        return 0;
    if (r == WHITEOUT_FILE)
        r = file_remove_all(m->to, gone);
    else
        r = r == WHITEOUT_OPAQUE ? each(m->to, remove_below, m) : 0;
    return r < 0 ? r : file_remove_all(m->from, name);
}

/* overlayfs shows only those of the topmost directory. */
static int remove_xattrs(int fd)
{
    char names[XATTR_NAMES_MAX];
    const ssize_t n = flistxattr(fd, names, sizeof(names));

    for (char *name = names; n > 0 && name < names + n; name += strlen(name) + 1)
        if ((xattr_is_acl(name) || slice_starts(slice_str(name), SLICE_LIT("user."))) &&
            fremovexattr(fd, name) < 0)
            return -errno;
    return n < 0 && errno != EOPNOTSUPP ? -errno : 0;
}

static int copy_xattrs(int to, int from)
{
    char names[XATTR_NAMES_MAX];
    ssize_t n = flistxattr(from, names, sizeof(names));

    for (char *name = names; n > 0 && name < names + n; name += strlen(name) + 1) {
        if (strcmp(name, "trusted.overlay.opaque") == 0)
            continue;
        cleanup_free char *value = xmalloc(XATTR_MAX);
        ssize_t size = fgetxattr(from, name, value, XATTR_MAX);
        if (size >= 0 && fsetxattr(to, name, value, (size_t)size, 0) < 0)
            return -errno;
    }
    return n < 0 && errno != EOPNOTSUPP ? -errno : 0;
}

int merge_attributes(int to, int from, const struct stat *st)
{
    struct stat old;

    if (fstat(to, &old) < 0)
        return -errno;
    if ((st->st_uid != old.st_uid || st->st_gid != old.st_gid) &&
        fchown(to, st->st_uid, st->st_gid) < 0)
        return -errno;
    int r = remove_xattrs(to) ?: copy_xattrs(to, from);
    if (r < 0 || fchmod(to, st->st_mode & 07777) < 0)
        return r < 0 ? r : -errno;
    return futimens(to, (struct timespec[]){st->st_atim, st->st_mtim}) < 0 ? -errno : 0;
}

static int merge(int to, int from, struct err *e);

static bool is_folder(int dirfd, const char *name)
{
    struct stat st;
    return fstatat(dirfd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode);
}

static int merge_folder(const struct merge *m, const char *name)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;

    if (!is_folder(m->to, name)) {
        int r = file_remove_all(m->to, name);
        if (r < 0 || mkdirat(m->to, name, 0755) < 0)
            return r < 0 ? r : -errno;
    }
    cleanup_close int to = openat(m->to, name, flags);
    cleanup_close int from = openat(m->from, name, flags);
    return to < 0 || from < 0 ? -errno : merge(to, from, m->e);
}

static int take_entry(const struct merge *m, const char *name)
{
    if (is_folder(m->from, name))
        return merge_folder(m, name);
    if (renameat(m->from, name, m->to, name) == 0)
        return 0;
    if (errno != EISDIR && errno != EEXIST && errno != ENOTEMPTY)
        return -errno;
    int r = file_remove_all(m->to, name); /* a file over a folder */
    return r < 0 ? r : renameat(m->from, name, m->to, name) < 0 ? -errno : 0;
}

/* Who is not root can only change what is in his folders when their mode says so. */
static int open_up(int fd)
{
    struct stat st;

    if (fstat(fd, &st) < 0)
        return -errno;
    return (st.st_mode & 0700) != 0700 && fchmod(fd, 0700) < 0 ? -errno : 0;
}

static int merge(int to, int from, struct err *e)
{
    struct merge m = {to, from, e};
    struct stat st;

    if (fstat(from, &st) < 0) /* its time, before things are taken out of it */
        return -errno;
    int r = open_up(to);
    r = r < 0 ? r : open_up(from);
    r = r < 0 ? r
              : each(from, take_whiteout, &m); /* first, so that they see only what lies below */
    r = r < 0 ? r : each(from, take_entry, &m);
    if (r < 0)
        return r;
    return merge_attributes(to, from, &st);
}

int merge_layer(int dirfd, int layer, struct err *e)
{
    struct err inner = {0};
    int r = merge(dirfd, layer, &inner);

    if (r < 0)
        return inner.code ? err_say(e, r, "%s", inner.msg) : err_set(e, r, "merge a layer");
    return 0;
}
