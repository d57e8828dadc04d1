/*
 * mask: the paths that an app's options hide or make read-only.
 */
#include "rkt/engine/inside.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "rkt/engine/mnt.h"
#include "rkt/engine/target.h"

/* A directory is covered by an empty one, and any other file by /dev/null. */
static int open_cover(const struct inside *p, int at)
{
    struct stat st;

    if (fstat(at, &st) < 0)
        return -errno;
    return S_ISDIR(st.st_mode) ? mnt_copy(p->world, "none", false)
                               : mnt_copy(p->world, "dev/null", false);
}

static int open_read_only(const struct inside *p, int at)
{
    cleanup_close int fd = mnt_copy(at, "", true);
    const int r = fd < 0 ? fd : mnt_set(fd, "", MOUNT_ATTR_RDONLY, true);

    return r < 0 ? r : take_fd(&fd);
}

static int cover_all(const struct inside *p, int root, const char *const *paths,
                     int (*open_mount)(const struct inside *p, int at), struct err *e)
{
    for (; paths && *paths; paths++) {
        cleanup_close int at = target_find(root, *paths);
        if (at == -ENOENT || at == -ENOTDIR)
            continue;
        cleanup_close int mount = at < 0 ? at : open_mount(p, at);
        const int r = mount < 0 ? mount : mnt_attach(mount, at, "");
        if (r < 0)
            return err_set(e, r, "protect \"%s\"", *paths);
    }
    return 0;
}

int mask_paths(const struct inside *p, const struct plan_app *app, struct err *e)
{
    if (app->options.privileged)
        return 0;
    return cover_all(p, app->root, app->options.read_only, open_read_only, e)
               ?: cover_all(p, app->root, app->options.masked, open_cover, e);
}
