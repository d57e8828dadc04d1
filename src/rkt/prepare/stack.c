#include "rkt/prepare/stack.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/mount.h>

static int open_layer(const char *data, const char *id, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/cas/tree/%s/rootfs", data, id);
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd < 0 ? err_set(e, -errno, "open %s", path) : fd;
}

static int set_option(int fs, const char *name, const char *value)
{
    return value && fsconfig(fs, FSCONFIG_SET_STRING, name, value, 0) < 0 ? -errno : 0;
}

/* A mount that lies nowhere. Names are relative to the working directory; without upper and work it
 * is read-only. */
static int mount_overlay(const char *lower, const char *upper, const char *work)
{
    cleanup_close int fs = fsopen("overlay", FSOPEN_CLOEXEC);
    int r = fs < 0 ? -errno : set_option(fs, "lowerdir", lower);

    if (r == 0)
        r = set_option(fs, "upperdir", upper);
    if (r == 0)
        r = set_option(fs, "workdir", work);
    /* Otherwise its unmounting would wait for all of the file system's writers. */
    if (r == 0 && upper && fsconfig(fs, FSCONFIG_SET_FLAG, "volatile", NULL, 0) < 0)
        r = -errno;
    if (r == 0 && fsconfig(fs, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        r = -errno;
    int fd = r < 0 ? r : fsmount(fs, FSMOUNT_CLOEXEC, upper ? 0 : MOUNT_ATTR_RDONLY);
    return fd < 0 && r == 0 ? -errno : fd;
}

/* The same, seen from another folder. */
static int mount_from(int folder, const char *lower, const char *upper, const char *work)
{
    cleanup_close int here = open(".", O_PATH | O_DIRECTORY | O_CLOEXEC);

    if (here < 0 || fchdir(folder) < 0)
        return -errno;
    cleanup_close int fd = mount_overlay(lower, upper, work);
    return fchdir(here) < 0 ? -errno : take_fd(&fd);
}

int stack_try(int podfd, const char *folder)
{
    cleanup_close int at = openat(podfd, folder, O_PATH | O_DIRECTORY | O_CLOEXEC);
    cleanup_close int fd = at < 0 ? -errno : mount_from(at, "lower", "upper", "work");

    return MIN(fd, 0);
}

/* overlayfs takes names, and few bytes of them; seen from here a layer's is its descriptor. */
static int mount_numbers(const char *lower, struct err *e)
{
    cleanup_close int numbers = open("/proc/self/fd", O_PATH | O_DIRECTORY | O_CLOEXEC);
    int fd = numbers < 0 ? -errno : mount_from(numbers, lower, NULL, NULL);

    return fd < 0 ? err_set(e, fd, "mount the image's layers over each other") : fd;
}

int stack_open(const char *data, const struct tree_stack *stack, struct err *e)
{
    int layers[TREE_STACK_MAX];
    char lower[256] = "";
    size_t n = 0, length = 0;
    int r = 0;

    if (stack->n == 1)
        return open_layer(data, stack->ids[0], e);
    if (stack->n > TREE_STACK_MAX)
        return err_say(e, ERR_LIMIT, "%zu layers are too many to be looked into", stack->n);
    for (; r >= 0 && n < stack->n; n++) {
        r = layers[n] = open_layer(data, stack->ids[n], e);
        length += (size_t)snprintf(lower + length, sizeof lower - length, "%s%d", n ? ":" : "", r);
        assert(length < sizeof lower);
    }
    if (r >= 0)
        r = mount_numbers(lower, e);
    while (n)
        if (layers[--n] >= 0)
            close(layers[n]);
    return r;
}
