#include "rkt/engine/users.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/file.h"
#include "rkt/engine/confine.h"
#include "rkt/engine/failpoint.h"
#include "rkt/engine/mnt.h"

#define FIRST_MIN 1000 /* below are the host's own daemons and root */

static int parse_number(const char **text, char end, uint32_t *ret)
{
    char *rest;

    errno = 0;
    unsigned long long v = strtoull(*text, &rest, 10);
    if (errno || rest == *text || **text == '-' || *rest != end || v >= UINT32_MAX)
        return -EINVAL;
    *text = rest + 1;
    *ret = (uint32_t)v;
    return 0;
}

int users_parse(const char *text, struct users *ret, struct err *e)
{
    const char *at = text;

    *ret = (struct users){0};
    if (!text || !*text)
        return 0;
    if (parse_number(&at, ':', &ret->first) < 0 || parse_number(&at, 0, &ret->count) < 0)
        return err_set(e, ERR_USAGE, "private users: expected SHIFT:COUNT, got \"%s\"", text);
    if (ret->first < FIRST_MIN || ret->count == 0 || ret->count > UINT32_MAX - ret->first)
        return err_set(
            e, ERR_USAGE,
            "private users \"%s\": the first has to be %d or higher, and the last below 2^32", text,
            FIRST_MIN);
    return 0;
}

static int users_map(pid_t pid, const struct users *u, struct err *e)
{
    static const char *const maps[] = {"uid_map", "gid_map"};
    char path[64], text[64];
    int r = 0;

    snprintf(text, sizeof(text), "0 %u %u\n", u->first, u->count);
    for (size_t i = 0; i < ARRAY_LEN(maps) && r == 0; i++) {
        snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, maps[i]);
        cleanup_close int fd = open(path, O_WRONLY | O_CLOEXEC);
        r = fd < 0 ? -errno : file_write_fd(fd, slice_str(text));
    }
    return r < 0 ? err_set(e, r, "give the pod users %u to %u", u->first, u->first + u->count - 1)
                 : 0;
}

static int open_namespace(pid_t pid, const char *kind, struct err *e)
{
    char path[64];

    snprintf(path, sizeof(path), "/proc/%d/ns/%s", (int)pid, kind);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd < 0 ? err_set(e, -errno, "open %s", path) : fd;
}

/* The namespace needs a process only until it is open. That process has the pod's lock too, so it
 * must end when we are killed. */
int users_namespace(const struct users *u, int *ret_net, struct err *e)
{
    pid_t parent = getpid();
    pid_t pid = (pid_t)syscall(SYS_clone, CLONE_NEWUSER | (ret_net ? CLONE_NEWNET : 0) | SIGCHLD, 0,
                               0, 0, 0);

    if (pid == 0) {
        confine_end_with(parent);
        for (;;)
            pause();
    }
    failpoint();
    if (pid < 0)
        return err_set(e, -errno, "make a user namespace");
    int r = users_map(pid, u, e);
    if (r == 0 && ret_net)
        r = *ret_net = open_namespace(pid, "net", e);
    if (r >= 0)
        r = open_namespace(pid, "user", e);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    return r;
}

static int id_map(int ns, int mount, bool recursive)
{
    const struct mount_attr attr = {.attr_set = MOUNT_ATTR_IDMAP, .userns_fd = (uint64_t)ns};

    return mnt_setattr(mount, "", &attr, recursive);
}

/* Mounts of the host go on appearing here, and none of ours there. */
int users_map_trees(int ns, const char *path, struct err *e)
{
    if (unshare(CLONE_NEWNS) < 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) < 0)
        return err_set(e, -errno, "make a mount namespace");
    cleanup_close int fd = mnt_copy(AT_FDCWD, path, false);
    int r = fd < 0 ? fd : id_map(ns, fd, false);
    if (r == 0)
        r = mnt_attach(fd, AT_FDCWD, path);
    return r < 0 ? err_set(e, r,
                           "map the users of the images' files (needs Linux 5.19 and a file system "
                           "that can)")
                 : 0;
}

int users_map_mount(int ns, int mount, struct err *e)
{
    int r = id_map(ns, mount, true);

    return r == -EINVAL || r == -EPERM || r == 0 ? 0 : err_set(e, r, "map the users of a volume");
}
