#include "rkt/engine/plan.h"

#include <signal.h>
#include <stdio.h>

#include "rkt/appc/docker.h"
#include "rkt/appc/stopping.h"
#include "rkt/appc/types.h"

static bool is_target(const struct plan_app *app, const char *path)
{
    for (size_t i = 0; i < app->nmounts; i++)
        if (strcmp(app->mounts[i].target, path) == 0)
            return true;
    return false;
}

static int add_mount(const struct pod_manifest *m, struct plan_app *app, const char *name,
                     const char *path, bool read_only, struct err *e)
{
    const struct ac_volume *v = pod_manifest_volume(m, name);

    if (!v)
        return err_set(e, ERR_CONFIG, "dangling mount point \"%s\": volume \"%s\" not found", path,
                       name);
    if (path[0] != '/' || !ac_mount_target_allowed(path))
        return err_set(e, ERR_CONFIG, "volume \"%s\" of app \"%s\" cannot be mounted on \"%s\"",
                       name, app->name, path);
    app->mounts[app->nmounts++] = (struct plan_mount){
        .volume = v, .target = path, .read_only = read_only || v->read_only, .fd = -1};
    return 0;
}

static bool is_read_only_point(const struct ac_app *app, const struct ac_mount *mount)
{
    for (size_t i = 0; i < app->nmount_points; i++)
        if (strcmp(app->mount_points[i].path, mount->path) == 0)
            return app->mount_points[i].read_only;
    return false;
}

/* The pod's mounts first; then the app's mount points that none of them serves, by the volume of
 * the same name. */
static int plan_mounts(struct arena *a, const struct pod_manifest *m, const struct pod_app *pa,
                       struct plan_app *ret, struct err *e)
{
    size_t max = pa->nmounts + pa->app->nmount_points;
    int r = 0;

    if (max > PLAN_MOUNTS_MAX)
        return err_set(e, ERR_LIMIT, "app \"%s\" has %zu mounts; %d are possible", pa->name, max,
                       PLAN_MOUNTS_MAX);
    ret->mounts = arena_alloc(a, (max + PLAN_FILES) * sizeof(*ret->mounts));
    if (!ret->mounts)
        return err_set(e, -ENOMEM, "mounts of app \"%s\"", pa->name);
    for (size_t i = 0; i < pa->nmounts && r == 0; i++)
        r = add_mount(m, ret, pa->mounts[i].volume, pa->mounts[i].path,
                      is_read_only_point(pa->app, &pa->mounts[i]), e);
    for (size_t i = 0; i < pa->app->nmount_points && r == 0; i++) {
        const struct ac_mount_point *p = &pa->app->mount_points[i];
        if (!is_target(ret, p->path))
            r = add_mount(m, ret, p->name, p->path, p->read_only, e);
    }
    return r;
}

#define ENV_SPARE 4 /* TERM, HOSTNAME, AC_METADATA_URL, NOTIFY_SOCKET */

static char **plan_env(struct arena *a, const struct ac_pairs *env)
{
    char **out = arena_alloc(a, (env->n + ENV_SPARE + 1) * sizeof(*out));

    for (size_t i = 0; out && i < env->n; i++) {
        size_t n = strlen(env->v[i].name) + strlen(env->v[i].value) + 2;
        if (!(out[i] = arena_alloc(a, n)))
            return NULL;
        snprintf(out[i], n, "%s=%s", env->v[i].name, env->v[i].value);
    }
    if (out)
        out[env->n] = NULL;
    return out;
}

void plan_set_env(struct plan_app *app, const char *name, const char *value)
{
    size_t n = 0;

    if (!value)
        return;
    for (; app->env[n]; n++)
        if (strncmp(app->env[n], name, strlen(name)) == 0 && app->env[n][strlen(name)] == '=')
            return;
    assert(n < app->app->env.n + ENV_SPARE);
    app->env[n] = xasprintf("%s=%s", name, value);
    app->env[n + 1] = NULL;
}

int plan_signal(const char *name)
{
    int number = name ? stop_signal_parse(name) : 0;

    return number ? number : SIGTERM;
}

static bool is_true(const struct ac_pairs *annotations, const char *name)
{
    const char *value = ac_pairs_get(annotations, name);

    return value && strcasecmp(value, "true") == 0;
}

/* Reads how the app is started and stopped. */
static int plan_process(const struct pod_app *pa, struct plan_app *ret, struct err *e)
{
    const char *timeout = ac_pairs_get(&pa->annotations, DOCKER_STOP_TIMEOUT);

    ret->notifies = is_true(&pa->annotations, AC_NOTIFIES);
    ret->pid1 = is_true(&pa->annotations, AC_PID1);
    ret->stop_signal = plan_signal(ac_pairs_get(&pa->annotations, DOCKER_STOP));
    ret->stop_timeout_ns = STOP_TIMEOUT_DEFAULT_NS;
    if (timeout)
        (void)stop_timeout_parse(timeout, &ret->stop_timeout_ns);
    return app_check_process(pa, e);
}

int plan_app(struct arena *a, const struct pod_manifest *m, const struct pod_app *pa, bool lenient,
             struct plan_app *ret, struct err *e)
{
    if (!pa->app)
        return err_set(e, ERR_CONFIG, "app \"%s\" has no section \"app\": was the pod prepared?",
                       pa->name);
    if (!pa->app->exec || !pa->app->exec[0])
        return err_set(e, ERR_CONFIG, "app \"%s\" has nothing to execute: give it --exec",
                       pa->name);
    *ret = (struct plan_app){.name = pa->name,
                             .app = pa->app,
                             .read_only = pa->read_only_rootfs,
                             .of_docker = docker_made(&pa->annotations),
                             .hooks = -1,
                             .root = -1};
    int r = plan_process(pa, ret, e);
    if (r == 0)
        r = isolators_decode(a, pa->app->isolators, pa->app->nisolators, lenient, &ret->limits, e);
    if (r < 0)
        return err_wrap(e, r, "app \"%s\"", pa->name);
    ret->env = plan_env(a, &pa->app->env);
    if (!ret->env)
        return err_set(e, -ENOMEM, "environment of app \"%s\"", pa->name);
    return plan_mounts(a, m, pa, ret, e);
}

int plan_make(struct arena *a, const struct pod_manifest *m, bool lenient, struct plan *ret,
              struct err *e)
{
    int r = 0;

    if (m->napps == 0)
        return err_set(e, ERR_CONFIG, "pod must contain at least one application");
    *ret = (struct plan){.apps = arena_alloc(a, m->napps * sizeof(*ret->apps)), .n = m->napps};
    if (!ret->apps)
        return err_set(e, -ENOMEM, "apps of the pod");
    for (size_t i = 0; i < m->napps && r == 0; i++)
        r = plan_app(a, m, &m->apps[i], lenient, &ret->apps[i], e);
    return r;
}

int plan_mutable_app(struct arena *a, const struct pod_manifest *m, const struct pod_app *app,
                     bool lenient, struct plan_app *ret, struct err *e)
{
    const int r =
        plan_app(a, m, app, lenient, ret, e) ?: app_options_read(a, app, &ret->options, e);

    /* Images such as ingress-nginx's and CoreDNS's bind low ports so, as they do with runc. */
    ret->file_caps = true;
    if (r == 0 && ret->options.privileged)
        ret->limits.caps = UINT64_MAX;
    if (r == 0 && ret->options.tty)
        plan_set_env(ret, "TERM", "xterm");
    return r;
}
