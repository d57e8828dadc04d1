/* cgroup_remove: takes away what a pod has left, whoever made it. */
#include "rkt/engine/cgroup_internal.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/file.h"

#define PATH_LEN 512
#define EMPTY_MS 5000 /* how long killed processes may take to be gone */
#define POLL_MS  2

static void kill_group(int parent, const char *name)
{
    char path[PATH_LEN], *line = NULL;
    size_t size = 0;

    /* Only version 2 has this file. No security module can refuse its signal. */
    snprintf(path, sizeof(path), "%s/cgroup.kill", name);
    if (group_write(parent, path, "1") == 0)
        return;
    snprintf(path, sizeof(path), "%s/cgroup.procs", name);
    int fd = openat(parent, path, O_RDONLY | O_CLOEXEC);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "r");
    while (f && getline(&line, &size, f) > 0) {
        pid_t pid = (pid_t)strtol(line, NULL, 10);
        if (pid > 1)
            kill(pid, SIGKILL);
    }
    free(line);
    if (f)
        fclose(f);
}

/* The name of a group below that one. */
static bool find_child(int group, char out[static NAME_MAX + 1])
{
    int fd = openat(group, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    struct dirent *entry;
    bool found = false;

    while (d && !found && (entry = readdir(d))) {
        found = entry->d_type == DT_DIR && entry->d_name[0] != '.';
        snprintf(out, NAME_MAX + 1, "%s", entry->d_name);
    }
    if (d)
        closedir(d);
    return found;
}

/* An app that may mount has made groups in its own, however deep. Removes one that has none below
 * it. */
static int remove_leaf(int parent, const char *group)
{
    char name[NAME_MAX + 1], child[NAME_MAX + 1];
    cleanup_close int up = fcntl(parent, F_DUPFD_CLOEXEC, 3);

    snprintf(name, sizeof(name), "%s", group);
    for (;;) {
        cleanup_close int dir = file_open_subdir(up, name);
        if (dir < 0)
            return dir;
        if (!find_child(dir, child))
            break;
        close(up);
        up = take_fd(&dir);
        memcpy(name, child, sizeof(name));
    }
    kill_group(up, name);
    return unlinkat(up, name, AT_REMOVEDIR) < 0 ? -errno : 0;
}

/* What still runs in it has lost its pod: it is ended. */
static int remove_group(int parent, const char *name)
{
    const struct timespec pause = {0, POLL_MS * (long)NS_PER_MS};

    for (int ms = 0; ms < EMPTY_MS;) {
        if (unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno == ENOENT)
            return 0;
        if (errno != EBUSY)
            return -errno;
        if (remove_leaf(parent, name) == 0)
            continue;
        nanosleep(&pause, NULL);
        ms += POLL_MS;
    }
    return -EBUSY;
}

static int remove_in(const struct hierarchy *h, const struct cgroup_place *place)
{
    const char *uuid = place->uuid;
    char path[GROUP_PATH];
    struct dirent *entry;
    size_t n = strlen(uuid);
    int failure = 0;

    snprintf(path, sizeof(path), "%s/%s", h->path, place->parent);
    DIR *d = opendir(path);
    if (!d)
        return errno == ENOENT ? 0 : -errno;
    while ((entry = readdir(d)))
        if (strncmp(entry->d_name, uuid, n) == 0 && entry->d_name[n] == '.') {
            int r = remove_group(dirfd(d), entry->d_name);
            failure = failure ? failure : r;
        }
    closedir(d);
    return failure;
}

static int remove_app_in(const struct hierarchy *h, const struct cgroup_place *place,
                         const char *app)
{
    cleanup_free char *path = xasprintf("%s/%s", h->path, place->parent);
    cleanup_free char *name = xasprintf("%s.%s", place->uuid, app);
    cleanup_close int parent = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return parent >= 0 ? remove_group(parent, name) : errno == ENOENT ? 0 : -errno;
}

int cgroup_remove_app(const struct cgroup_place *place, const char *app, struct err *e)
{
    struct hierarchy all[CG_CONTROLLERS + 1];
    size_t n = hierarchies_all(all);
    int failure = 0;

    for (size_t i = 0; i < n; i++) {
        int r = app ? remove_app_in(&all[i], place, app) : remove_in(&all[i], place);
        if (r < 0)
            failure = err_set(e, r, "remove the pod's control groups in %s", all[i].path);
    }
    return failure;
}

int cgroup_remove(const struct cgroup_place *place, struct err *e)
{
    return cgroup_remove_app(place, NULL, e);
}
