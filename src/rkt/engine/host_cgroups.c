#include "rkt/engine/hostside.h"

#include <dirent.h>
#include <fcntl.h>

#include "rkt/engine/cgroup_internal.h"
#include "rkt/engine/mnt.h"

#define ROOT "/sys/fs/cgroup"

/* Of version 1 each controller has a folder of its own, of version 2 all have one. Java ignores its
 * limits unless it also finds cpuacct and cpuset. */
static const char *const targets[] = {
    ROOT,           ROOT "/memory", ROOT "/cpu", ROOT "/cpu,cpuacct", ROOT "/cpuacct",
    ROOT "/cpuset", ROOT "/pids"};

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

static int add_writable(struct plan_app *app, const char *source, const char *target,
                        bool recursive, struct err *e)
{
    const int fd = mnt_copy(AT_FDCWD, source, recursive);

    if (fd < 0)
        return err_set(e, fd, "open %s", source);
    char *place = xstrdup(target);
    app->mounts[app->nmounts++] = (struct plan_mount){.target = place, .fd = fd, .place = place};
    return 0;
}

/* As with runc, each hierarchy shows the app's group. One in which it has none is shown whole. */
static int add_each_hierarchy(struct plan_app *app, struct err *e)
{
    const size_t end = app->nmounts + PLAN_CGROUPS;
    DIR *all = opendir(ROOT);

    if (!all)
        return err_set(e, -errno, "list " ROOT);
    int r = add_writable(app, ROOT, ROOT, false, e);
    for (struct dirent *entry; r == 0 && app->nmounts < end && (entry = readdir(all));) {
        cleanup_free char *top = xasprintf(ROOT "/%s", entry->d_name);
        cleanup_free char *own =
            xasprintf("%s%s", top, app->cgroups.made[0] + app->cgroups.made_below[0]);
        if (entry->d_type == DT_DIR && entry->d_name[0] != '.')
            r = add_writable(app, access(own, F_OK) == 0 ? own : top, top, false, e);
    }
    closedir(all);
    return r;
}

int host_cgroups(struct plan_app *app, bool of_kubernetes, struct err *e)
{
    size_t end = app->nmounts + ARRAY_LEN(targets);

    if (has_own_cgroups(app))
        return 0;
    if (app->options.privileged)
        return of_kubernetes && app->cgroups.n ? add_each_hierarchy(app, e)
                                               : add_writable(app, ROOT, ROOT, true, e);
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
