#include "rkt/prepare/mounts.h"

#include <stdio.h>

#include "rkt/appc/types.h"

struct work {
    struct arena *a;
    struct pod_manifest *m;
    struct implicit_volumes *implicit;
    size_t given; /* volumes that the user has named; those behind them are ours */
    struct err *e;
};

static int full(const struct work *w)
{
    return err_say(w->e, ERR_LIMIT, "the pod's mounts are too large");
}

int mount_path_clean(struct arena *a, const char *path, const char **ret)
{
    char *clean = arena_alloc(a, strlen(path) + 2), *to = clean;

    if (!clean)
        return -ENOMEM;
    for (const char *from = path; *from;) {
        from += strspn(from, "/");
        size_t n = strcspn(from, "/");
        if (n == 2 && from[0] == '.' && from[1] == '.')
            return -EINVAL;
        if (n && !(n == 1 && from[0] == '.')) {
            *to++ = '/';
            memcpy(to, from, n);
            to += n;
        }
        from += n;
    }
    if (to == clean)
        *to++ = '/';
    *to = 0;
    *ret = clean;
    return *path ? 0 : -EINVAL;
}

static bool is_given(const struct work *w, const char *name)
{
    const struct ac_volume *volume = pod_manifest_volume(w->m, name);

    return volume && volume < w->m->volumes + w->given;
}

static bool has_mount_at(const struct pod_app *pa, const char *path)
{
    for (size_t i = 0; i < pa->nmounts; i++)
        if (strcmp(pa->mounts[i].path, path) == 0)
            return true;
    return false;
}

static int add_mount(const struct work *w, struct pod_app *pa, const char *volume, const char *path)
{
    const char *clean = "";
    int r = mount_path_clean(w->a, path, &clean);

    if (r == -ENOMEM)
        return full(w);
    if (!pod_manifest_volume(w->m, volume))
        return err_say(w->e, ERR_CONFIG, "dangling mount point \"%s\": volume \"%s\" not found",
                       path, volume);
    if (r < 0 || !ac_mount_target_allowed(clean))
        return err_say(
            w->e, ERR_CONFIG,
            "volume \"%s\" of app \"%s\" cannot be mounted on \"%s\": not over / or /proc, "
            "and without \"..\"",
            volume, pa->name, path);
    if (has_mount_at(pa, clean))
        return err_say(w->e, ERR_CONFIG, "app \"%s\" has two volumes on \"%s\"", pa->name, clean);
    pa->mounts[pa->nmounts++] = (struct ac_mount){volume, clean};
    return 0;
}

/* "APP-POINT"; with "-2", "-3"... when there is one of that name, since each may have a '-' in it.
 */
static int name_empty(const struct work *w, const struct pod_app *pa,
                      const struct ac_mount_point *point, const char **ret)
{
    size_t size = strlen(pa->name) + strlen(point->name) + 24;
    char *name = arena_alloc(w->a, size);
    size_t n = name ? (size_t)snprintf(name, size, "%s-%s", pa->name, point->name) : 0;

    for (unsigned i = 2; name && pod_manifest_volume(w->m, name); i++)
        snprintf(name + n, size - n, "-%u", i);
    *ret = name;
    return name ? 0 : full(w);
}

/* Removed with the pod. */
static int add_empty(const struct work *w, const struct pod_app *pa,
                     const struct ac_mount_point *point, bool fill, const char **ret)
{
    int r = name_empty(w, pa, point, ret);

    if (r < 0)
        return r;
    w->m->volumes[w->m->nvolumes++] = (struct ac_volume){.name = *ret, .empty = true, .mode = 0755};
    w->implicit->v[w->implicit->n++] =
        (struct implicit_volume){pa->name, point->name, *ret, point->path, fill};
    return 0;
}

/* The volume of the point's name, or a new one; unless the user has put one there. */
static int complete_point(const struct work *w, struct pod_app *pa,
                          const struct ac_mount_point *point, bool docker)
{
    const char *name = point->name;
    int r = 0;

    if (has_mount_at(pa, point->path))
        return 0;
    if (!is_given(w, name))
        r = add_empty(w, pa, point, docker, &name);
    return r < 0 ? r : add_mount(w, pa, name, point->path);
}

/* A volume that says whether it is writable wins over the point where it lies. */
static void decide_read_only(const struct work *w, const struct pod_app *pa,
                             struct ac_mount_point *point)
{
    for (size_t i = 0; i < pa->nmounts; i++) {
        if (strcmp(pa->mounts[i].path, point->path) != 0)
            continue;
        const struct ac_volume *volume = pod_manifest_volume(w->m, pa->mounts[i].volume);
        if (volume->read_only_given)
            point->read_only = volume->read_only;
    }
}

/* The points are the image's; here they may change. A path with ".." stays, and is refused later.
 */
static int copy_points(const struct work *w, struct ac_app *app)
{
    size_t size = app->nmount_points * sizeof(*app->mount_points);

    app->mount_points = size ? arena_dup(w->a, app->mount_points, size) : NULL;
    if (size && !app->mount_points)
        return full(w);
    for (size_t i = 0; i < app->nmount_points; i++)
        if (mount_path_clean(w->a, app->mount_points[i].path, &app->mount_points[i].path) ==
            -ENOMEM)
            return full(w);
    return 0;
}

static int complete_app(const struct work *w, struct pod_app *pa, bool docker)
{
    const struct ac_mount *given = pa->mounts;
    size_t n = pa->nmounts, most = n + pa->app->nmount_points;
    int r = copy_points(w, pa->app);

    if (most > APP_MOUNTS_MAX)
        return err_say(w->e, ERR_LIMIT, "app \"%s\" has %zu mounts, at most %d are possible",
                       pa->name, most, APP_MOUNTS_MAX);
    pa->mounts = arena_alloc(w->a, most * sizeof(*pa->mounts));
    pa->nmounts = 0;
    if (!pa->mounts)
        return full(w);
    for (size_t i = 0; r == 0 && i < n; i++)
        r = add_mount(w, pa, given[i].volume, given[i].path);
    for (size_t i = 0; r == 0 && i < pa->app->nmount_points; i++) {
        r = complete_point(w, pa, &pa->app->mount_points[i], docker);
        if (r == 0)
            decide_read_only(w, pa, &pa->app->mount_points[i]);
    }
    return r;
}

/* Room for a new volume for each mount point there is. */
static int make_room(const struct work *w)
{
    size_t points = 0, had = w->m->nvolumes;

    for (size_t i = 0; i < w->m->napps; i++)
        points += w->m->apps[i].app->nmount_points;
    struct ac_volume *volumes = arena_alloc(w->a, (had + points) * sizeof(*volumes));
    w->implicit->v = arena_alloc(w->a, points * sizeof(*w->implicit->v));
    if (!volumes || !w->implicit->v)
        return full(w);
    if (had)
        memcpy(volumes, w->m->volumes, had * sizeof(*volumes));
    w->m->volumes = volumes;
    return 0;
}

int mounts_complete(struct arena *a, struct pod_manifest *m, const bool *docker,
                    struct implicit_volumes *ret, struct err *e)
{
    const struct work w = {a, m, ret, m->nvolumes, e};

    *ret = (struct implicit_volumes){0};
    int r = make_room(&w);
    for (size_t i = 0; r == 0 && i < m->napps; i++)
        r = complete_app(&w, &m->apps[i], docker[i]);
    return r;
}
