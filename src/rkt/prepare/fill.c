#include "rkt/prepare/fill.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "rkt/prepare/copy.h"

#define FOLDER "sharedVolumes"

static int make_folder(int podfd, const char *volume, char path[static PATH_MAX], struct err *e)
{
    snprintf(path, PATH_MAX, FOLDER "/%s", volume);
    if ((mkdirat(podfd, FOLDER, 0700) < 0 && errno != EEXIST) || mkdirat(podfd, path, 0700) < 0)
        return err_set(e, -errno, "make the volume \"%s\"", volume);
    return 0;
}

int open_in_image(int root, const char *path, int flags)
{
    const struct open_how how = {.flags = (uint64_t)flags | O_CLOEXEC,
                                 .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    int fd;

    do /* EAGAIN means that a rename or mount somewhere on the machine has coincided with it. */
        fd = (int)syscall(SYS_openat2, root, path, &how, sizeof how);
    while (fd < 0 && errno == EAGAIN);
    return fd < 0 ? -errno : fd;
}

static int fill(const struct implicit_volume *f, int root, int podfd, struct err *e)
{
    cleanup_close int from = open_in_image(root, f->path, O_RDONLY | O_DIRECTORY);
    char path[PATH_MAX];

    if (from == -ENOENT || from == -ENOTDIR || from == -ELOOP)
        return 0;
    int r = from < 0 ? err_set(e, from, "open \"%s\" in the image", f->path)
                     : make_folder(podfd, f->volume, path, e);
    if (r < 0)
        return r;
    cleanup_close int to = openat(podfd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    r = to < 0 ? err_set(e, -errno, "open the volume") : copy_folder(from, to, e);
    return r < 0 ? err_wrap(e, r, "fill the volume \"%s\"", f->volume) : 0;
}

int fill_volumes(const struct implicit_volumes *volumes, const char *app, int root, int podfd,
                 struct err *e)
{
    int r = 0;

    for (size_t i = 0; r == 0 && i < volumes->n; i++)
        if (volumes->v[i].fill && strcmp(volumes->v[i].app, app) == 0)
            r = fill(&volumes->v[i], root, podfd, e);
    return r;
}

int make_volumes(const struct pod_manifest *m, int podfd, struct err *e)
{
    char path[PATH_MAX];
    struct stat st;

    for (size_t i = 0; i < m->nvolumes; i++) {
        const struct ac_volume *v = &m->volumes[i];
        snprintf(path, sizeof path, FOLDER "/%s", v->name);
        if (!v->empty || fstatat(podfd, path, &st, AT_SYMLINK_NOFOLLOW) == 0)
            continue;
        int r = make_folder(podfd, v->name, path, e);
        if (r < 0)
            return r;
        if (fchownat(podfd, path, v->uid, v->gid, 0) < 0 || fchmodat(podfd, path, v->mode, 0) < 0)
            return err_set(e, -errno, "make the volume \"%s\"", v->name);
    }
    return 0;
}
