#include "rkt/vm/guest_pod.h"

#include <sys/mount.h>

#include "base/file.h"
#include "rkt/engine/load.h"
#include "rkt/engine/record.h"

/* Locks the pod's apps and reads its manifest. Returns the lock's descriptor, which the caller
 * closes. */
static int open_manifest(struct run *run, struct pod_manifest *ret, struct err *e)
{
    cleanup_close int lock = pod_lock_apps(&(struct pod){.fd = run->parent.podfd}, e);

    *ret = (struct pod_manifest){0};
    return lock < 0 ? lock : load_manifest(&run->arena, ret, e) ?: take_fd(&lock);
}

static int write_manifest(struct run *run, const struct pod_manifest *m, struct err *e)
{
    return pod_write_manifest(&(struct pod){.fd = run->parent.podfd}, &run->arena, m, e);
}

static void remove_files(const struct run *run, const char *name)
{
    cleanup_free char *info = xasprintf("appsinfo/%s", name),
                      *root = xasprintf(GUEST_ROOTS "/%s", name);

    record_forget(run->parent.podfd, name);
    (void)file_remove_all(AT_FDCWD, info);
    (void)file_remove_all(AT_FDCWD, root);
}

static int make_files(const char *name, uint32_t number, struct slice seccomp, struct err *e)
{
    cleanup_free char *info = xasprintf("appsinfo/%s", name),
                      *filter = xasprintf("%s/seccomp", info);
    cleanup_free char *root = xasprintf(GUEST_ROOTS "/%s", name),
                      *link = xasprintf("%s/rootfs", root);
    cleanup_free char *exported = xasprintf(GUEST_EXPORT, number);
    int r = file_make_dirs(AT_FDCWD, info, 0700) ?: file_make_dirs(AT_FDCWD, root, 0700);

    if (r == 0 && seccomp.n)
        r = file_write(AT_FDCWD, filter, seccomp, 0600);
    return r < 0 || symlink(exported, link) < 0 ? err_set(e, r ?: -errno, "make the app's files")
                                                : 0;
}

/* Returns a copy of an array of n items with room for more, or NULL. */
static void *with_room(struct arena *a, const void *items, size_t n, size_t more, size_t size)
{
    void *copy = arena_alloc(a, (n + more) * size);

    return copy && n ? memcpy(copy, items, n * size) : copy;
}

int guest_pod_add(struct run *run, const struct pod_manifest *one, uint32_t root,
                  struct slice seccomp, struct err *e)
{
    const char *name = one->apps->name;
    struct pod_manifest m;
    cleanup_close int lock = open_manifest(run, &m, e);

    if (lock < 0)
        return lock;
    if (pod_manifest_app(&m, name))
        return err_say(e, -EALREADY, "app \"%s\" has not yet ended in the virtual machine", name);
    m.apps = with_room(&run->arena, m.apps, m.napps, 1, sizeof *m.apps);
    m.volumes = with_room(&run->arena, m.volumes, m.nvolumes, one->nvolumes + 1, sizeof *m.volumes);
    if (!m.apps || !m.volumes)
        return err_say(e, ERR_LIMIT, "the pod's manifest is too large");
    m.apps[m.napps++] = *one->apps;
    for (size_t i = 0; i < one->nvolumes; i++)
        if (!pod_manifest_volume(&m, one->volumes[i].name))
            m.volumes[m.nvolumes++] = one->volumes[i];
    const int r = make_files(name, root, seccomp, e) ?: write_manifest(run, &m, e);
    if (r < 0)
        remove_files(run, name);
    return r;
}

int guest_pod_update(struct run *run, const struct pod_manifest *one, struct err *e)
{
    const struct pod_app *given = one->apps;
    struct pod_manifest m;
    struct plan_app plan;
    cleanup_close int lock = open_manifest(run, &m, e);
    struct pod_app *app = lock < 0 ? NULL : pod_manifest_app(&m, given->name);

    if (!app)
        return lock < 0 ? lock : err_say(e, -ESRCH, "app \"%s\" is not running", given->name);
    app->app->isolators = given->app->isolators;
    app->app->nisolators = given->app->nisolators;
    app->annotations = given->annotations;
    const bool lenient = run->settings->best_effort_limits;
    const int r = plan_mutable_app(&run->arena, &m, app, lenient, &plan, e);
    return r ?: cgroup_update(&run->cgroups, &plan, lenient, e) ?: write_manifest(run, &m, e);
}

/* Volumes are compared by source, because an export has two volumes if only some apps may write to
 * it. */
static bool is_mounted(const struct pod_manifest *m, const char *source)
{
    for (size_t i = 0; i < m->nvolumes; i++)
        if (strcmp(m->volumes[i].source, source) == 0 && pod_manifest_mounts(m, m->volumes[i].name))
            return true;
    return false;
}

/* Each exported directory is a separate mount, which the kernel makes at its first use, and so has
 * to be unmounted. */
int guest_pod_remove(struct run *run, const char *name, uint32_t root, struct err *e)
{
    cleanup_free char *exported = xasprintf(GUEST_EXPORT, root);
    struct pod_manifest m;
    cleanup_close int lock = open_manifest(run, &m, e);
    struct pod_app *app = lock < 0 ? NULL : pod_manifest_app(&m, name);

    if (!app)
        return MIN(lock, 0);
    *app = m.apps[--m.napps];
    (void)umount2(exported, MNT_DETACH);
    for (size_t i = m.nvolumes; i-- > 0;) {
        if (!is_mounted(&m, m.volumes[i].source))
            (void)umount2(m.volumes[i].source, MNT_DETACH);
        if (!pod_manifest_mounts(&m, m.volumes[i].name))
            m.volumes[i] = m.volumes[--m.nvolumes];
    }
    /* The remount drops the guest's cached names of the exports, which virtiofsd would otherwise
     * keep open. */
    (void)mount(NULL, GUEST_SHARE, NULL, MS_REMOUNT, NULL);
    remove_files(run, name);
    return write_manifest(run, &m, e);
}
