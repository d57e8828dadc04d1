#include "rkt/engine/mnt.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>

#include "rkt/engine/failpoint.h"

#define KERNEL_TEXT_MAX 256

int mnt_check_kernel(struct err *e)
{
    struct mount_attr nothing = {0};
    struct utsname kernel = {0};

    /* The youngest of the calls. It does nothing, and fails otherwise where it is known. */
    if (mount_setattr(-1, "", 0, &nothing, sizeof(nothing)) == 0 || errno != ENOSYS)
        return 0;
    uname(&kernel);
    return err_set(e, -ENOSYS,
                   "pods need Linux 5.12 or later, with its call mount_setattr; this is %s",
                   kernel.release);
}

/* What the kernel wrote about the last failure, as "e overlay: No changes allowed in upperdir". */
static int fail_new(int fs, const char *type, struct err *e)
{
    int r = -errno;
    char text[KERNEL_TEXT_MAX];
    ssize_t n = read(fs, text, sizeof(text) - 1);

    while (n > 0 && text[n - 1] == '\n')
        n--;
    if (n <= 2)
        return err_set(e, r, "mount a new %s", type);
    text[n] = 0;
    return err_set(e, r, "mount a new %s (%s)", type, text + 2);
}

int mnt_new(const char *type, const struct mnt_opt *opts, unsigned attrs, struct err *e)
{
    cleanup_close int fs = fsopen(type, FSOPEN_CLOEXEC);

    failpoint();
    if (fs < 0)
        return err_set(e, -errno, "this kernel has no file system \"%s\"", type);
    for (; opts && opts->key; opts++)
        if (fsconfig(fs, opts->value ? FSCONFIG_SET_STRING : FSCONFIG_SET_FLAG, opts->key,
                     opts->value, 0) < 0)
            return fail_new(fs, type, e);
    if (fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        return fail_new(fs, type, e);
    int mount = fsmount(fs, FSMOUNT_CLOEXEC, attrs);
    return mount < 0 ? fail_new(fs, type, e) : mount;
}

int mnt_copy_as(int dirfd, const char *path, bool recursive, uint64_t propagation)
{
    unsigned flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH;
    cleanup_close int fd = open_tree(dirfd, path, flags | (recursive ? AT_RECURSIVE : 0));

    failpoint();
    if (fd < 0)
        return -errno;
    int r = mnt_setattr(fd, "", &(struct mount_attr){.propagation = propagation}, recursive);
    return r < 0 ? r : take_fd(&fd);
}

int mnt_copy(int dirfd, const char *path, bool recursive)
{
    return mnt_copy_as(dirfd, path, recursive, MS_PRIVATE);
}

/* A line of mountinfo begins with the mount's id. Blanks in its paths are escaped. */
int mnt_propagation(const char *path)
{
    cleanup_free char *line = NULL;
    struct statx st;
    size_t size = 0;
    int r = -ENOENT;

    if (statx(AT_FDCWD, path, 0, STATX_MNT_ID, &st) < 0)
        return -errno;
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    if (!mounts)
        return -errno;
    while (r < 0 && getline(&line, &size, mounts) > 0) {
        char *end = strstr(line, " - ");
        if (!end || strtoull(line, NULL, 10) != st.stx_mnt_id)
            continue;
        *end = 0;
        r = (strstr(line, " shared:") ? MS_SHARED : 0) | (strstr(line, " master:") ? MS_SLAVE : 0);
    }
    fclose(mounts);
    return r;
}

int mnt_setattr(int dirfd, const char *path, const struct mount_attr *attr, bool recursive)
{
    unsigned flags = AT_EMPTY_PATH | (recursive ? AT_RECURSIVE : 0);
    struct mount_attr copy = *attr;

    return mount_setattr(dirfd, path, flags, &copy, sizeof(copy)) < 0 ? -errno : 0;
}

int mnt_set(int dirfd, const char *path, uint64_t attrs, bool recursive)
{
    return mnt_setattr(dirfd, path, &(struct mount_attr){.attr_set = attrs}, recursive);
}

int mnt_attach(int mount, int dirfd, const char *path)
{
    unsigned flags = MOVE_MOUNT_F_EMPTY_PATH | (*path ? 0 : MOVE_MOUNT_T_EMPTY_PATH);

    failpoint();
    return move_mount(mount, "", dirfd, path, flags) < 0 ? -errno : 0;
}

int mnt_move(const char *from, int dirfd, const char *path)
{
    return move_mount(AT_FDCWD, from, dirfd, path, *path ? 0 : MOVE_MOUNT_T_EMPTY_PATH) < 0 ? -errno
                                                                                            : 0;
}

/* Opens the root of the mount in which an open file or folder lies. */
static int open_mount_root(int fd)
{
    char link[32], path[PATH_MAX];
    struct statx st;

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    ssize_t n = readlink(link, path, sizeof(path));
    if (n < 0 || n == sizeof(path))
        return n < 0 ? -errno : -ENAMETOOLONG;
    for (char *end = path + n; end && end > path; end = strrchr(path, '/')) {
        *end = 0;
        cleanup_close int at = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        if (at < 0 || statx(at, "", AT_EMPTY_PATH, 0, &st) < 0)
            return -errno;
        if (st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
            return take_fd(&at);
    }
    return -EINVAL;
}

/* The mount below leaves its peer group for a moment, and joins it again by a copy that stayed. */
int mnt_attach_locally(int mount, int at)
{
    cleanup_close int below = open_mount_root(at);
    cleanup_close int peer = below < 0 ? below : mnt_copy_as(below, "", false, MNT_PEER);

    if (peer < 0)
        return peer;
    int r = mnt_setattr(below, "", &(struct mount_attr){.propagation = MS_PRIVATE}, false);
    if (r == 0)
        r = mnt_attach(mount, at, "");
    if (r < 0)
        return r;
    unsigned flags = MOVE_MOUNT_SET_GROUP | MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH;
    /* EINVAL: it was private already, or the kernel does not know the flag. */
    return move_mount(peer, "", below, "", flags) < 0 && errno != EINVAL ? -errno : 0;
}

/* The old root ends up on top of the new one, and is taken off it (pivot_root(2), "."). */
int mnt_pivot(int mount)
{
    failpoint();
    if (fchdir(mount) < 0 || syscall(SYS_pivot_root, ".", ".") < 0 ||
        umount2(".", MNT_DETACH) < 0 || chdir("/") < 0)
        return -errno;
    return 0;
}
