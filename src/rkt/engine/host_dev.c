#include "rkt/engine/hostside.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "base/file.h"
#include "rkt/engine/mnt.h"

static const char *const world_dirs[] = {"proc",
                                         "sys",
                                         "dev",
                                         "root",
                                         "none",
                                         "fs",
                                         "fs/cgroup",
                                         "fs/cgroup/memory",
                                         "fs/cgroup/cpu",
                                         "fs/cgroup/cpu,cpuacct",
                                         "fs/cgroup/cpuacct",
                                         "fs/cgroup/cpuset",
                                         "fs/cgroup/pids"};

static const struct {
    const char *name;
    unsigned major, minor;
} nodes[] = {
    {"null", 1, 3},   {"zero", 1, 5},    {"full", 1, 7},
    {"random", 1, 8}, {"urandom", 1, 9}, {"tty", 5, 0},
};
static const char *const dev_dirs[] = {"pts", "shm", "mqueue"};
static const struct {
    const char *name, *to;
} links[] = {
    {"fd", "/proc/self/fd"},       {"stdin", "/proc/self/fd/0"}, {"stdout", "/proc/self/fd/1"},
    {"stderr", "/proc/self/fd/2"}, {"ptmx", "pts/ptmx"},         {"console", "/proc/self/fd/2"},
};

int host_world(struct err *e)
{
    cleanup_close int fd = mnt_new(
        "tmpfs", (struct mnt_opt[]){{"mode", "0755"}, {"size", "4k"}, {NULL}}, MNT_PLAIN, e);

    if (fd < 0)
        return fd;
    for (size_t i = 0; i < ARRAY_LEN(world_dirs); i++)
        if (mkdirat(fd, world_dirs[i], 0755) < 0)
            return err_set(e, -errno, "make the pod's empty root");
    int r = mnt_set(fd, "", MOUNT_ATTR_RDONLY, false);
    return r < 0 ? err_set(e, r, "make the pod's empty root read-only") : take_fd(&fd);
}

static int fill_dev(int fd)
{
    struct stat tun;

    for (size_t i = 0; i < ARRAY_LEN(nodes); i++)
        if (mknodat(fd, nodes[i].name, S_IFCHR | 0666, makedev(nodes[i].major, nodes[i].minor)) < 0)
            return -errno;
    for (size_t i = 0; i < ARRAY_LEN(dev_dirs); i++)
        if (mkdirat(fd, dev_dirs[i], 0755) < 0)
            return -errno;
    for (size_t i = 0; i < ARRAY_LEN(links); i++)
        if (symlinkat(links[i].to, fd, links[i].name) < 0)
            return -errno;
    if (stat("/dev/net/tun", &tun) < 0 || !S_ISCHR(tun.st_mode))
        return 0;
    return mkdirat(fd, "net", 0755) < 0 || mknodat(fd, "net/tun", S_IFCHR | 0666, tun.st_rdev) < 0
               ? -errno
               : 0;
}

int host_dev(uid_t uid, gid_t gid, struct err *e)
{
    char u[16], g[16];

    snprintf(u, sizeof(u), "%u", uid);
    snprintf(g, sizeof(g), "%u", gid);
    const struct mnt_opt opts[] = {
        {"mode", "0755"}, {"size", "64m"}, {"uid", u}, {"gid", g}, {NULL}};
    cleanup_close int fd = mnt_new("tmpfs", opts, MOUNT_ATTR_NOSUID, e);
    if (fd < 0)
        return fd;
    mode_t mask = umask(0);
    int r = fill_dev(fd);
    umask(mask);
    return r < 0 ? err_set(e, r, "make the pod's /dev") : take_fd(&fd);
}

static int copy_owner_and_mode(int dirfd, const char *path, const struct stat *of)
{
    if (fchownat(dirfd, path, of->st_uid, of->st_gid, 0) < 0)
        return -errno;
    return fchmodat(dirfd, path, of->st_mode & 07777, 0) < 0 ? -errno : 0;
}

int host_dev_copy(int dirfd, const char *path, const struct stat *of)
{
    if ((unlinkat(dirfd, path, 0) < 0 && errno != ENOENT) ||
        mknodat(dirfd, path, of->st_mode, of->st_rdev) < 0)
        return -errno;
    return copy_owner_and_mode(dirfd, path, of);
}

/* Other file systems below /dev, and names that the app's /dev has already, are left out. */
static int copy_devices(int from, int to)
{
    DIR *d = fdopendir(from);
    struct stat st;
    int r = d ? 0 : -errno;

    for (struct dirent *entry; r == 0 && (entry = readdir(d));) {
        const char *name = entry->d_name;
        if (name[0] == '.' || fstatat(from, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
            continue;
        if ((S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)) &&
            mknodat(to, name, st.st_mode, st.st_rdev) == 0)
            r = copy_owner_and_mode(to, name, &st);
        const int below = S_ISDIR(st.st_mode) ? file_open_subdir(from, name) : -1;
        if (below < 0)
            continue;
        (void)mkdirat(to, name, 0755);
        cleanup_close int copy = openat(to, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (copy < 0)
            close(below);
        else
            r = copy_devices(below, copy);
    }
    if (d)
        closedir(d);
    return r;
}

int host_dev_add_all(int dev, struct err *e)
{
    const int from = open("/dev", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int r = from < 0 ? -errno : copy_devices(from, dev);

    return r < 0 ? err_set(e, r, "copy the host's devices") : 0;
}

const char *const host_tree_names[HOST_TREES] = {"proc", "sys", "dev"};

int host_trees(int ret[HOST_TREES], struct err *e)
{
    char path[8];

    for (size_t i = 0; i < HOST_TREES; i++) {
        snprintf(path, sizeof(path), "/%s", host_tree_names[i]);
        ret[i] = mnt_copy_as(AT_FDCWD, path, true, MNT_PEER);
        if (ret[i] < 0)
            return err_set(e, ret[i], "copy the host's %s", path);
    }
    return 0;
}
