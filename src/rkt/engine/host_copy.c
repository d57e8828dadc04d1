#include "rkt/engine/hostside.h"

#include <fcntl.h>
#include <stdio.h>

#include "rkt/engine/mnt.h"
#include "rkt/engine/users.h"

int host_copy(const struct plan_app *app, int ns, struct err *e)
{
    char path[512];

    snprintf(path, sizeof(path), "stage1/rootfs/opt/stage2/%s/rootfs", app->name);
    cleanup_close int fd = mnt_copy(AT_FDCWD, path, false);
    if (fd == -ENOENT)
        return -ENOENT;
    int r = fd < 0 ? fd : mnt_set(fd, "", app->nodes_anywhere ? 0 : MOUNT_ATTR_NODEV, false);
    if (r < 0)
        return err_set(e, r, "open \"%s\"", path);
    r = ns < 0 ? 0 : users_map_mount(ns, fd, e);
    return r < 0 ? r : take_fd(&fd);
}
