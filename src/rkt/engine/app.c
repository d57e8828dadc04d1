#include "rkt/engine/inside.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "rkt/appc/types.h"
#include "rkt/engine/account.h"
#include "rkt/engine/confine.h"
#include "rkt/engine/console.h"
#include "rkt/engine/failpoint.h"
#include "rkt/engine/hostside.h"
#include "rkt/engine/mnt.h"
#include "rkt/engine/oci_hooks.h"
#include "rkt/engine/program.h"
#include "rkt/engine/target.h"

#define KEPT_MAX 3 /* descriptors that an app has until it runs, beside its input and output */

static int enter_own(const struct inside *p, struct err *e)
{
    if (unshare(CLONE_NEWNS | (p->fly ? 0 : CLONE_NEWCGROUP)) < 0)
        return err_set(e, -errno, "make a mount and a control group namespace");
    return 0;
}

/* The file is the process' own only while it can be looked at by others, which matters to a pod
 * with its own users; for that moment there is nothing in it they could use. */
static int write_oom_score(bool in_users, int score)
{
    char text[16];
    int n = snprintf(text, sizeof(text), "%d", score);

    if (in_users && prctl(PR_SET_DUMPABLE, 1) < 0)
        return -errno;
    cleanup_close int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    int r = fd < 0 || write(fd, text, (size_t)n) != n ? -errno : 0;
    return in_users && prctl(PR_SET_DUMPABLE, 0) < 0 ? -errno : r;
}

int app_set_oom_score(const struct settings *s, const struct app_limits *l, bool in_users,
                      struct err *e)
{
    int r = l->oom_score_given ? write_oom_score(in_users, l->oom_score_adj) : 0;

    if (r == 0 || s->best_effort_limits)
        return 0;
    return err_set(e, r,
                   "set the OOM score adjustment to %d (less than now needs CAP_SYS_RESOURCE)",
                   l->oom_score_adj);
}

static int move_top(int root, const char *name, const char *from, struct err *e)
{
    cleanup_close int at = target_open_top(root, name, 0755);

    /* A link in the image may have led a volume here, from which this must not propagate. Where
     * nothing is mounted the call fails. */
    (void)mnt_setattr(at, "", &(struct mount_attr){.propagation = MS_PRIVATE}, false);
    int r = at < 0 ? at : mnt_move(from, at, "");
    return r < 0 ? err_set(e, r, "mount /%s: it has to be a folder in the image", name) : 0;
}

/* Whether the mount lies in an earlier one that is shared with the host. */
static bool is_below_shared(const struct plan_app *app, const struct plan_mount *m)
{
    for (const struct plan_mount *o = app->mounts; o < m; o++) {
        const size_t n = o->shared ? strlen(o->place) : 0;
        if (n && strncmp(m->place ?: m->target, o->place, n) == 0 &&
            (m->place ?: m->target)[n] == '/')
            return true;
    }
    return false;
}

/* locally: the target may lie in a volume, /dev or /sys, whose mounts propagate to the host. */
static int mount_one(int root, const struct plan_mount *m, bool locally, struct err *e)
{
    struct stat st;

    if (fstat(m->fd, &st) < 0)
        return err_set(e, -errno, "look at what belongs on \"%s\"", m->target);
    cleanup_close int at = target_open(root, m->target, S_ISDIR(st.st_mode));
    int r = at < 0 ? at : locally ? mnt_attach_locally(m->fd, at) : mnt_attach(m->fd, at, "");
    return r < 0 ? err_set(e, r, "mount on \"%s\"", m->target) : 0;
}

/* A node can be renamed and removed, which a mount point cannot. Returns 1 if the target lies in
 * the file system own_dev and the node was made there, 0 if it lies elsewhere, or a negated errno.
 */
static int make_node(int root, const struct plan_mount *m, dev_t own_dev, struct err *e)
{
    const char *name = strrchr(m->target, '/') + 1;
    cleanup_free char *parent = xasprintf("%.*s", (int)(name - m->target), m->target);
    cleanup_close int dir = target_open(root, parent, true);
    struct stat at, node;

    if (dir < 0 || fstat(dir, &at) < 0 || fstat(m->fd, &node) < 0)
        return err_set(e, dir < 0 ? dir : -errno, "open \"%s\"", parent);
    if (at.st_dev != own_dev)
        return 0;
    const int r = host_dev_copy(dir, name, &node);
    return r < 0 ? err_set(e, r, "make the device \"%s\"", m->target) : 1;
}

/* own_dev: the file system of /dev if nodes are to be made in it, or 0. */
static int mount_volumes(const struct plan_app *app, bool in_proc, bool fly, dev_t own_dev,
                         struct err *e)
{
    int r = 0;

    for (const struct plan_mount *m = app->mounts; m < app->mounts + app->nmounts && r >= 0; m++) {
        if (ac_is_proc_figure(m->target) != in_proc)
            continue;
        r = m->copied && own_dev ? make_node(app->root, m, own_dev, e) : 0;
        r = r ?: mount_one(app->root, m, fly || is_below_shared(app, m), e);
    }
    return MIN(r, 0);
}

/* Volumes may go below /dev and over /sys, so they come after these. Whatever links the image has,
 * none may cover /proc, so only those for its figures come after that. */
static int mount_all(const struct inside *p, const struct plan_app *app, struct err *e)
{
    struct stat dev = {0};

    /* The apps of other pods share their /dev, and a user namespace cannot make nodes. */
    if (p->settings->is_mutable && !p->own_users && stat("/dev", &dev) < 0)
        return err_set(e, -errno, "look at the app's /dev");
    cleanup_close int tmp = target_open_top(app->root, "tmp", 01777);
    int r = move_top(app->root, "dev", "/dev", e) ?: move_top(app->root, "sys", "/sys", e);

    r = r ?: mount_volumes(app, false, p->fly, dev.st_dev, e) ?: move_top(app->root, "proc", "/proc", e);
    return r ?: mount_volumes(app, true, p->fly, 0, e);
}

/* As Docker does. Where it cannot be made, the app's log will say that it is missing. */
static void make_working_dir(const struct plan_app *app)
{
    const char *dir = app->app->working_dir;
    int fd = dir ? target_open(app->root, dir, true) : -1;

    if (fd >= 0)
        close(fd);
}

/* Programs look for these to learn their mounts, and that they are in a container. Made before any
 * volume is there; what the image has in their place stays. */
static void add_usual_files(const struct plan_app *app)
{
    cleanup_close int etc = target_open(app->root, "/etc", true);

    if (etc >= 0)
        (void)!symlinkat("/proc/mounts", etc, "mtab");
    if (app->of_docker)
        (void)mknodat(app->root, ".dockerenv", S_IFREG | 0644, 0);
}

void app_make_mount_points(const struct plan_app *app)
{
    static const struct {
        const char *name;
        mode_t mode;
    } tops[] = {{"tmp", 01777}, {"dev", 0755}, {"sys", 0755}, {"proc", 0755}};
    struct stat st;

    add_usual_files(app);
    for (size_t i = 0; i < ARRAY_LEN(tops); i++)
        cleanup_close_p(&(int){target_open_top(app->root, tops[i].name, tops[i].mode)});
    for (const struct plan_mount *m = app->mounts; m < app->mounts + app->nmounts; m++)
        if (fstat(m->fd, &st) == 0)
            cleanup_close_p(&(int){target_open(app->root, m->target, S_ISDIR(st.st_mode))});
    make_working_dir(app);
}

static int enter_root(const struct inside *p, const struct plan_app *app, struct err *e)
{
    int r = mnt_attach(app->root, AT_FDCWD, "/root");

    if (r < 0)
        return err_set(e, r, "mount the app's root");
    add_usual_files(app);
    r = mount_all(p, app, e) ?: oci_hooks_await(app, e) ?: mask_paths(p, app, e);
    if (r < 0)
        return r;
    make_working_dir(app);
    if (app->read_only && (r = mnt_set(app->root, "", MOUNT_ATTR_RDONLY, false)) < 0)
        return err_set(e, r, "make the app's root read-only");
    r = mnt_pivot(app->root);
    return r < 0 ? err_set(e, r, "change to the app's root") : 0;
}

/* The app may open its pipes again by name (/dev/stdin), as the user it runs as. */
static int connect_stdio(const struct inside *p, uint32_t index, const struct confine *c,
                         struct err *e)
{
    const uid_t uid = c->uid;
    const struct plan_app *app = &p->plan.apps[index];
    bool terminal = app->stdio[0] < 0;
    cleanup_close int tty =
        terminal ? console_open_inside(p->events, index, !c->leads_session, e) : -1;

    if (terminal && tty < 0)
        return tty;
    for (int i = 0; i < 3; i++) {
        int fd = terminal ? tty : app->stdio[i];
        struct stat st;
        bool own = uid != 0 && (terminal || (fstat(fd, &st) == 0 && S_ISFIFO(st.st_mode)));
        if ((own && fchown(fd, uid, (gid_t)-1) < 0) || dup2(fd, i) < 0)
            return err_set(e, -errno, "connect the app's input and output");
    }
    return 0;
}

int app_enter(const struct inside *p, uint32_t index, struct confine *c, struct err *e)
{
    const struct plan_app *app = &p->plan.apps[index];
    int r = enter_root(p, app, e);

    if (r == 0)
        r = account_resolve(app->app->user, app->app->group, &c->uid, &c->gid, e);
    return r == 0 ? connect_stdio(p, index, c, e) : r;
}

static int prepare_app(const struct inside *p, uint32_t index, struct confine *c, struct err *e)
{
    const struct plan_app *app = &p->plan.apps[index];
    int r = enter_own(p, e);

    if (r == 0 && app->pid1)
        r = template_renew_proc(p, e);
    if (r == 0)
        r = app_set_oom_score(p->settings, &app->limits, p->own_users, e);
    if (r == 0 && setsid() < 0)
        r = err_set(e, -errno, "begin a session");
    return r == 0 ? app_enter(p, index, c, e) : r;
}

/* They get the numbers from 3 on. The others are really closed: the process stays, beside the app,
 * when there is a handler for its end. */
void app_keep_only(int *fds, int n)
{
    int high[KEPT_MAX];

    assert(n <= KEPT_MAX);
    for (int i = 0; i < n; i++)
        high[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, 3 + KEPT_MAX);
    for (int i = 0; i < n; i++) {
        fds[i] = 3 + i;
        if (dup3(high[i], fds[i], O_CLOEXEC) < 0)
            _exit(EXIT_ENGINE);
    }
    close_range((unsigned)(3 + n), ~0U, 0);
}

struct confine app_confinement(const struct inside *p, uint32_t index)
{
    const struct plan_app *app = &p->plan.apps[index];

    return (struct confine){
        .gids = app->app->gids,
        .ngids = app->app->ngids,
        .caps = app->limits.caps & p->caps_max,
        .ambient = app->options.ambient_caps,
        .no_new_privs = app->limits.no_new_privs,
        .may_gain = app->limits.may_gain_privs,
        .file_caps = app->file_caps,
        .seccomp = app->seccomp,
        .parent = p->fly ? p->supervisor : 0,
    };
}

noreturn void app_main(const struct inside *p, uint32_t index, const int ready[2])
{
    const struct plan_app *app = &p->plan.apps[index];
    struct confine c = app_confinement(p, index);
    struct err e = {0};

    failpoint_role("app");
    if (prepare_app(p, index, &c, &e) < 0) {
        err_wrap(&e, e.code, "app \"%s\"", app->name);
        inside_fail(p, index, &e);
    }
    failpoint();
    program_reset_signals();
    int kept[KEPT_MAX] = {ready[0], ready[1], p->up};
    app_keep_only(kept, p->up < 0 ? 2 : 3);
    program_run(app, &c, kept, kept[2]);
}
