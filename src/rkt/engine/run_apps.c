#include "rkt/engine/run_internal.h"

#include <fcntl.h>

#include "rkt/engine/cgroup.h"
#include "rkt/engine/hostside.h"
#include "rkt/engine/mnt.h"

/* The pod's root may open its pipes again by name, as /dev/stdout. */
static int own_ends(const struct run *run, const int stdio[3])
{
    for (int i = 0; i < 3 && run->users.count; i++)
        if (stdio[i] >= 0 && fchown(stdio[i], run->users.first, run->users.first) < 0)
            return -errno;
    return 0;
}

/* The user's own terminal or files, by way of the console. */
static int open_console(struct run *run, struct plan_app *app, struct err *e)
{
    if (run->inside.plan.n != 1)
        return err_set(e, ERR_USAGE, "interactive option only supports one image");
    run->parent.wants_terminal = console_wants_terminal();
    if (!run->parent.wants_terminal)
        return console_pipes(&run->parent.console, app->stdio, e);
    app->stdio[0] = app->stdio[1] = app->stdio[2] = -1;
    plan_set_env(app, "TERM", getenv("TERM"));
    return 0;
}

/* It is the pod's own /dev/null, because a chown or chmod of /dev/stdin changes the node. */
static int open_empty_input(const struct inside *p, struct plan_app *app, struct err *e)
{
    app->stdio[0] = p->fly ? open("/dev/null", O_RDONLY | O_CLOEXEC)
                           : openat(p->dev, "null", O_RDONLY | O_CLOEXEC);
    return app->stdio[0] < 0 ? err_set(e, -errno, "open the pod's /dev/null") : 0;
}

/* The app's output goes through us. Its input is opened when the pod has a /dev. */
static int open_pipes(struct plan_app *app, struct watched_app *w, struct err *e)
{
    app->stdio[0] = -1;
    for (int i = 0; i < 2; i++) {
        int ends[2];
        if (pipe2(ends, O_CLOEXEC) < 0 || fcntl(ends[0], F_SETFL, O_NONBLOCK) < 0)
            return err_set(e, -errno, "make pipes");
        w->pipes[i] = ends[0];
        app->stdio[i + 1] = ends[1];
    }
    return 0;
}

static int open_stdio(struct run *run, struct plan_app *app, struct watched_app *w, struct err *e)
{
    int r = run->settings->interactive ? open_console(run, app, e) : open_pipes(app, w, e);

    if (r == 0 && app->stdio[1] >= 0 && (r = own_ends(run, app->stdio)) < 0)
        err_set(e, r, "give the pod its output");
    return r;
}

static void watch_app(struct run *run, const struct plan_app *app, struct watched_app *w)
{
    *w = (struct watched_app){.pipes = {-1, -1},
                              .notices = -1,
                              .code = -1,
                              .plan = app,
                              .stopped = 128 + app->stop_signal};
    w->output = (struct output){.app = app->name,
                                .dirfd = run->parent.podfd,
                                .log = -1,
                                .console = STDOUT_FILENO,
                                .tame = isatty(STDOUT_FILENO)};
    stream_init(&w->streams[0], &w->output, "stdout");
    stream_init(&w->streams[1], &w->output, "stderr");
}

/* Upstream's fly flavour: nothing holds the app but its root. */
static void set_free(struct plan_app *app)
{
    app->limits = (struct app_limits){.caps = UINT64_MAX};
    app->seccomp = SLICE_EMPTY;
}

static int open_root(struct run *run, struct plan_app *app, struct err *e)
{
    int fd = host_copy(app, run->users_ns, e);

    return fd == -ENOENT ? host_root(app, run->users.first, e) : fd;
}

/* The root comes first, because Linux 6.8 and later list mounts in the order of their making.
 * kubelet, like other programs, takes the last entry that contains a path for its mount. */
static int open_mounts(struct run *run, struct plan_app *app, struct err *e)
{
    app->root = open_root(run, app, e);
    int r = app->root < 0 ? app->root : host_volumes(app, run->users_ns, run->inside.fly, e);

    if (r == 0 && run->inside.fly)
        r = host_tmp(app, e);
    if (r == 0)
        r = host_order(app, e);
    /* Kubernetes expects that a read-only root includes these files, which all apps share. */
    return r < 0 ? r : host_files(app, app->read_only && run->settings->is_mutable, e);
}

/* w is NULL if the app's input and output are open already. */
static int open_app(struct run *run, struct plan_app *app, struct watched_app *w, struct err *e)
{
    const struct settings *s = run->settings;

    if (app->pid1 && run->inside.fly)
        return err_set(e, ERR_CONFIG,
                       "--pid1 does not work with fly, whose app is among the host's processes");
    if (s->no_capability_limits)
        app->limits.caps = UINT64_MAX;
    if (run->inside.fly)
        set_free(app);
    if (app->of_docker)
        plan_set_env(app, "HOSTNAME", run->inside.hostname);
    int r = w ? open_stdio(run, app, w, e) : 0;
    if (r == 0)
        r = open_mounts(run, app, e);
    if (run->hooks.supervisor) {
        app->cgroups = (struct cgroup_set){.v2 = -1, .v2_procs = -1};
        return r;
    }
    if (r == 0)
        r = cgroup_make(&run->cgroups, app, s->best_effort_limits,
                        run->inside.fly || app->options.privileged, &app->cgroups, e);
    return r < 0 || run->inside.fly || s->no_path_limits
               ? r
               : host_cgroups(app, run->inside.of_kubernetes, e);
}

/* What all apps share. */
static int open_common(struct run *run, struct err *e)
{
    struct inside *p = &run->inside;

    p->dev = -1;
    p->world = host_world(e);
    if (p->world < 0)
        return p->world;
    if (p->fly)
        return host_trees(p->host_trees, e);
    p->dev = host_dev(run->users.first, run->users.first, e);
    return p->dev < 0 ? p->dev : 0;
}

int run_open_apps(struct run *run, struct err *e)
{
    struct plan *plan = &run->inside.plan;

    if (run->inside.fly && plan->n != 1)
        return err_set(e, ERR_USAGE, "flavor \"fly\" only supports 1 application per Pod for now");
    run->parent.n = plan->n;
    run->parent.apps = xcalloc(plan->n, sizeof(*run->parent.apps));
    for (size_t i = 0; i < plan->n; i++) {
        watch_app(run, &plan->apps[i], &run->parent.apps[i]);
        int r = open_app(run, &plan->apps[i], &run->parent.apps[i], e);
        if (r < 0)
            return err_wrap(e, r, "app \"%s\"", plan->apps[i].name);
    }
    int r = open_common(run, e);
    for (size_t i = 0; r == 0 && i < plan->n && !run->settings->interactive; i++)
        r = open_empty_input(&run->inside, &plan->apps[i], e);
    return r;
}

int run_open_later_app(struct run *run, struct err *e)
{
    struct inside *p = &run->inside;
    struct plan_app *app = p->plan.apps;

    plan_set_env(app, "AC_METADATA_URL", run->metadata_url);
    app->nodes_anywhere = true; /* Kubernetes' pods mount the host's /dev, and copy nodes. */
    host_root_reuse(app);
    p->world = -1;
    p->dev = host_dev(run->users.first, run->users.first, e);
    int r = MIN(p->dev, 0);
    if (r == 0 && !app->options.tty && !app->options.takes_input)
        r = open_empty_input(p, app, e);
    if (r == 0 && app->options.privileged && !run->hooks.launch)
        r = host_dev_add_all(p->dev, e);
    return r ?: open_app(run, app, NULL, e);
}

static void close_app(struct plan_app *app)
{
    close(app->root);
    cgroup_close(&app->cgroups);
    for (size_t i = 0; i < app->nmounts; i++) {
        close(app->mounts[i].fd);
        free(app->mounts[i].place);
    }
    for (int i = 0; i < 3; i++)
        if (app->stdio[i] >= 0)
            close(app->stdio[i]);
}

void run_close_apps(struct run *run)
{
    close(run->events);
    if (run->inside.up >= 0)
        close(run->inside.up);
    if (run->inside.world >= 0)
        close(run->inside.world);
    if (run->inside.dev >= 0)
        close(run->inside.dev);
    for (size_t i = 0; i < HOST_TREES && run->inside.fly; i++)
        close(run->inside.host_trees[i]);
    for (size_t i = 0; i < run->inside.plan.n; i++)
        close_app(&run->inside.plan.apps[i]);
}
