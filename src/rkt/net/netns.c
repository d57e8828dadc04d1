#include "rkt/net/netns.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "net/iface.h"

#define SELF "/proc/thread-self/ns/net"

int netns_path(const char *uuid, char out[static NETNS_PATH_MAX])
{
    int n = snprintf(out, NETNS_PATH_MAX, NETNS_DIR "/" NETNS_PREFIX "%s", uuid);

    return n >= NETNS_PATH_MAX || strchr(uuid, '/') ? -EINVAL : 0;
}

static int make_shared(void)
{
    return mount("", NETNS_DIR, "none", MS_SHARED | MS_REC, NULL) < 0 ? -errno : 0;
}

/* Only a mount can be shared, so the folder becomes one, on itself. The lock: two that do this at
 * once would cover each other's. */
static int share_dir(void)
{
    if (mkdir(NETNS_DIR, 0755) < 0 && errno != EEXIST)
        return -errno;
    int r = make_shared();
    if (r != -EINVAL)
        return r;
    cleanup_close int fd = open(NETNS_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || flock(fd, LOCK_EX) < 0)
        return -errno;
    r = make_shared();
    if (r != -EINVAL)
        return r;
    if (mount(NETNS_DIR, NETNS_DIR, "none", MS_BIND | MS_REC, NULL) < 0)
        return -errno;
    return make_shared();
}

static int lo_up(void)
{
    cleanup_close int fd = nl_open(NETLINK_ROUTE);
    struct iface lo;
    int r = fd < 0 ? fd : iface_get(fd, "lo", &lo);

    return r < 0 ? r : iface_up(fd, lo.index);
}

/* In a namespace of its own for a moment. */
static int make_here(const char *path, const int *given, int *ret_fd)
{
    if ((given ? setns(*given, CLONE_NEWNET) : unshare(CLONE_NEWNET)) < 0)
        return -errno;
    int r = lo_up();
    if (r == 0 && mount(SELF, path, "none", MS_BIND, NULL) < 0)
        r = -errno;
    if (r == 0) {
        *ret_fd = open(SELF, O_RDONLY | O_CLOEXEC);
        r = *ret_fd < 0 ? -errno : 0;
    }
    return r;
}

int netns_make(const char *path, const int *given, int *ret_fd, struct err *e)
{
    cleanup_close int home = open(SELF, O_RDONLY | O_CLOEXEC);
    int r = home < 0 ? -errno : share_dir();

    *ret_fd = -1;
    if (r < 0)
        return err_set(e, r, "prepare " NETNS_DIR);
    cleanup_close int file = open(path, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
    if (file < 0)
        return err_set(e, -errno, "make '%s'", path);
    r = make_here(path, given, ret_fd);
    if (setns(home, CLONE_NEWNET) < 0)
        r = r < 0 ? r : -errno;
    if (r == 0)
        return 0;
    if (*ret_fd >= 0)
        close(take_fd(ret_fd));
    netns_remove(path, NULL);
    return err_set(e, r, "make a network namespace");
}

int netns_remove(const char *path, struct err *e)
{
    if (umount2(path, MNT_DETACH | UMOUNT_NOFOLLOW) < 0 && errno != EINVAL && errno != ENOENT)
        return err_set(e, -errno, "unmount '%s'", path);
    if (unlink(path) < 0 && errno != ENOENT)
        return err_set(e, -errno, "remove '%s'", path);
    return 0;
}
