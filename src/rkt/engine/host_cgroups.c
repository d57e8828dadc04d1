#include "rkt/engine/hostside.h"

#include <fcntl.h>

#include "rkt/engine/cgroup_internal.h"
#include "rkt/engine/mnt.h"

#define ROOT "/sys/fs/cgroup"

/* Of version 1 each controller has a folder of its own, of version 2 all have one. Java ignores its
 * limits unless it also finds cpuacct and cpuset. */
static const char *const targets[] = {
    ROOT, ROOT "/memory", ROOT "/cpu", ROOT "/cpu,cpuacct", ROOT "/cpuacct", ROOT "/cpuset"};

/* Where a group of that hierarchy is to be seen; NULL: nowhere. */
static const char *target_of(struct slice hierarchy)
{
    for (size_t i = 0; i < ARRAY_LEN(targets); i++)
        if (slice_eq_str(hierarchy, targets[i]))
            return targets[i];
    return NULL;
}

static bool is_within(const char *path, const char *directory)
{
    const size_t n = strlen(directory);

    return strncmp(path, directory, n) == 0 && (path[n] == 0 || path[n] == '/');
}

static bool has_own_cgroups(const struct plan_app *app)
{
    for (size_t i = 0; i < app->nmounts; i++) {
        const char *place = app->mounts[i].place;
        if (place && (is_within(place, ROOT) || is_within(ROOT, place)))
            return true;
    }
    return false;
}

static int add_all(struct plan_app *app, struct err *e)
{
    const int fd = mnt_copy(AT_FDCWD, ROOT, true);

    if (fd < 0)
        return err_set(e, fd, "open " ROOT);
    app->mounts[app->nmounts++] = (struct plan_mount){.target = ROOT, .fd = fd};
    return 0;
}

int host_cgroups(struct plan_app *app, struct err *e)
{
    size_t end = app->nmounts + ARRAY_LEN(targets);

    if (has_own_cgroups(app))
        return 0;
    if (app->options.privileged)
        return add_all(app, e);
    for (size_t i = 0; i < app->cgroups.nmade && app->nmounts < end; i++) {
        const char *target = target_of(slice_of(app->cgroups.made[i], app->cgroups.made_below[i]));
        if (!target)
            continue;
        cleanup_close int fd = mnt_copy(AT_FDCWD, app->cgroups.made[i], false);
        int r = fd < 0 ? fd : mnt_set(fd, "", MNT_PLAIN | MOUNT_ATTR_RDONLY, false);
        if (r < 0)
            return err_set(e, r, "open the control group \"%s\"", app->cgroups.made[i]);
        app->mounts[app->nmounts++] = (struct plan_mount){.target = target, .fd = take_fd(&fd)};
    }
    return 0;
}
