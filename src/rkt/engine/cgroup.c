#include "rkt/engine/cgroup_internal.h"

#include <fcntl.h>
#include <linux/sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/failpoint.h"

#define PATH_LEN 512

struct group { /* one of an app's, while it is made */
    struct hierarchy where;
    int dir;
    char *path;
};
struct groups {
    struct group v[CG_CONTROLLERS];
    size_t n;
};

static void cleanup_groups_p(struct groups *g)
{
    for (size_t i = 0; i < g->n; i++) {
        close(g->v[i].dir);
        free(g->v[i].path);
    }
}

static int make_dir(const struct hierarchy *h, const char *path)
{
    char parent[PATH_LEN];

    if (mkdir(path, 0755) < 0 && errno == ENOENT) {
        snprintf(parent, sizeof(parent), "%s/" CGROUP_PARENT, h->path);
        (void)mkdir(parent, 0755);
        (void)mkdir(path, 0755);
    }
    failpoint();
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

/* The app's group in that hierarchy, made when it is first asked for. */
static int group_in(struct groups *g, const struct hierarchy *h, const char *uuid, const char *app)
{
    for (size_t i = 0; i < g->n; i++)
        if (strcmp(g->v[i].where.path, h->path) == 0)
            return g->v[i].dir;
    cleanup_free char *path = xasprintf("%s/" CGROUP_PARENT "/%s.%s", h->path, uuid, app);
    int fd = make_dir(h, path);
    if (fd >= 0)
        g->v[g->n++] = (struct group){*h, fd, take_ptr(&path)};
    return fd;
}

static int write_at(int dir, const char *file, const char *value)
{
    cleanup_close int fd = openat(dir, file, O_WRONLY | O_CLOEXEC);

    failpoint();
    return fd < 0 || write(fd, value, strlen(value)) < 0 ? -errno : 0;
}

/* Only the machine's topmost group, which has no type, may have both processes and controllers
 * below it. In a container the topmost we see is another. The kernel would hand down pids from
 * there all the same, and then let no process into the groups below. */
static bool has_processes(const char *group)
{
    char path[PATH_LEN], byte;

    snprintf(path, sizeof(path), "%s/cgroup.type", group);
    if (access(path, F_OK) < 0)
        return false;
    snprintf(path, sizeof(path), "%s/cgroup.procs", group);
    cleanup_close int fd = open(path, O_RDONLY | O_CLOEXEC);
    return fd >= 0 && read(fd, &byte, 1) == 1;
}

/* Version 2 gives a group the controllers that its parents hand down. -EBUSY: one cannot. */
static int hand_down(const struct hierarchy *h, enum controller c)
{
    static const char *const parents[] = {"", "/" CGROUP_PARENT};
    char path[PATH_LEN], word[32];
    int r = has_processes(h->path) ? -EBUSY : 0;

    snprintf(word, sizeof(word), "+%s", controller_name(c));
    for (size_t i = 0; r == 0 && i < ARRAY_LEN(parents); i++) {
        snprintf(path, sizeof(path), "%s%s/cgroup.subtree_control", h->path, parents[i]);
        r = write_at(AT_FDCWD, path, word);
    }
    return r;
}

static int set_limit(struct groups *g, const struct limit *l, const char *uuid, const char *app)
{
    struct hierarchy h = hierarchy_of(l->controller);
    int dir = h.version ? group_in(g, &h, uuid, app) : -EOPNOTSUPP;
    int r = dir < 0 ? dir : 0;

    for (size_t i = 0; r == 0 && i < LIMIT_FILES_MAX; i++) {
        const char *file = l->files[h.version - 1][i].file,
                   *value = l->files[h.version - 1][i].value;
        if (!file)
            break;
        r = write_at(dir, file, value);
        if (r == -ENOENT && h.version == 2 && (r = hand_down(&h, l->controller)) == 0)
            r = write_at(dir, file, value);
    }
    return r == -ENOENT ? -EOPNOTSUPP : r;
}

static const char *why_no_limit(int r)
{
    return r == -EBUSY ? "the control group " CGROUP_ROOT " has processes of its own (move them to "
                         "one below it, or run without the limit)"
                       : "this machine has no such control group (mount it below " CGROUP_ROOT
                         ", or run without the limit)";
}

/* A small machine may have fewer threads in all than an app may otherwise have: half of them. */
static uint64_t tasks_max(void)
{
    cleanup_buf struct buf text;

    buf_init(&text, 32);
    int r = file_read(AT_FDCWD, "/proc/sys/kernel/threads-max", &text);
    r = r < 0 ? r : buf_append_byte(&text, 0);
    uint64_t all = r < 0 ? 0 : strtoull((const char *)text.p, NULL, 10);
    return all ? MIN(all / 2, (uint64_t)CGROUP_TASKS_MAX) : CGROUP_TASKS_MAX;
}

/* The limit on tasks is ours, so a machine without it is no reason to refuse a pod. */
static int set_limits(struct groups *g, const char *uuid, const struct plan_app *app, bool lenient,
                      struct err *e)
{
    struct limit limits[LIMITS_MAX];
    size_t n = limits_list(&app->limits, tasks_max(), limits);

    for (size_t i = 0; i < n; i++) {
        const char *name = controller_name(limits[i].controller);
        int r = set_limit(g, &limits[i], uuid, app->name);
        if (r == 0 || ((r == -EOPNOTSUPP || r == -EBUSY) && limits[i].controller == CG_PIDS))
            continue;
        if (!lenient)
            return err_set(e, r, "the %s limit of app \"%s\" cannot be enforced: %s", name,
                           app->name, why_no_limit(r));
        dprintf(STDERR_FILENO, "run: the %s limit of app \"%s\" is not enforced: %s\n", name,
                app->name, strerror(-r));
    }
    return 0;
}

/* Never left out: a pod that makes a node for the host's disk must not be able to open it. */
static int set_devices(struct groups *g, const char *uuid, const struct plan_app *app,
                       struct err *e)
{
    cleanup_free struct device_rule *rules = xcalloc(DEVICE_RULES_MAX, sizeof(*rules));
    size_t n = devices_list(app, rules);
    struct hierarchy h = hierarchy_of(CG_DEVICES);
    int dir = h.version ? group_in(g, &h, uuid, app->name) : -EOPNOTSUPP;

    if (dir < 0)
        return err_set(e, dir, "make a control group for devices below " CGROUP_ROOT);
    int r = h.version == 1 ? devices_limit_v1(dir, rules, n) : devices_limit_v2(dir, rules, n);
    return r < 0 ? err_set(e, r, "limit the devices of app \"%s\"", app->name) : 0;
}

/* A group is entered by a file that the parent has opened: in a namespace of its own users, a
 * process could not. */
static int open_group(struct cgroup_set *s, int version, int dir)
{
    int fd = openat(dir, version == 1 ? "tasks" : "cgroup.procs", O_WRONLY | O_CLOEXEC);

    if (fd < 0)
        return -errno;
    if (version == 1) {
        s->tasks[s->n++] = fd;
        return 0;
    }
    s->v2_procs = fd;
    s->v2 = fcntl(dir, F_DUPFD_CLOEXEC, 3);
    return s->v2 < 0 ? -errno : 0;
}

int cgroup_make(const char *uuid, const struct plan_app *app, bool lenient, bool all_devices,
                struct cgroup_set *ret, struct err *e)
{
    __attribute__((cleanup(cleanup_groups_p))) struct groups g = {.n = 0};

    *ret = (struct cgroup_set){.v2 = -1, .v2_procs = -1};
    int r = all_devices ? 0 : set_devices(&g, uuid, app, e);
    if (r == 0)
        r = set_limits(&g, uuid, app, lenient, e);
    for (size_t i = 0; i < g.n && r == 0; i++) {
        r = open_group(ret, g.v[i].where.version, g.v[i].dir);
        if (r < 0)
            err_set(e, r, "open the control group \"%s\"", g.v[i].path);
        ret->made[ret->nmade++] = take_ptr(&g.v[i].path);
    }
    return r;
}

/* "0" in the file of tasks moves the writer alone, for which the kernel need not stop the world. */
static void enter_v1(const struct cgroup_set *s)
{
    for (size_t i = 0; i < s->n; i++) {
        if (write(s->tasks[i], "0", 1) != 1)
            _exit(EXIT_ENGINE); /* never outside its limits */
        failpoint();
    }
}

static pid_t fork_with(uint64_t namespaces)
{
    return namespaces ? (pid_t)syscall(SYS_clone, namespaces | SIGCHLD, 0, 0, 0, 0) : fork();
}

static pid_t fork_in_v2(const struct cgroup_set *s, uint64_t namespaces)
{
    struct clone_args args = {
        .flags = CLONE_INTO_CGROUP | namespaces, .exit_signal = SIGCHLD, .cgroup = (uint64_t)s->v2};
    pid_t pid = s->v2 < 0 ? fork_with(namespaces) : (pid_t)syscall(SYS_clone3, &args, sizeof(args));

    if (pid >= 0 || s->v2 < 0)
        return pid;
    pid = fork_with(namespaces); /* root of its own users may not be born there, but may be moved */
    if (pid == 0 && write(s->v2_procs, "0", 1) != 1)
        _exit(EXIT_ENGINE);
    return pid;
}

pid_t cgroup_fork(const struct cgroup_set *s, uint64_t namespaces)
{
    pid_t pid = fork_in_v2(s, namespaces);

    if (pid == 0)
        enter_v1(s);
    return pid;
}

#define COUNTERS_MAX 4096 /* A file of counters has a few short lines. */

static bool counts_a_kill(const char *group, const char *file)
{
    static const char key[] = "\noom_kill ";
    cleanup_free char *path = xasprintf("%s/%s", group, file);
    cleanup_buf struct buf text;

    buf_init(&text, COUNTERS_MAX);
    const char *lines = file_read(AT_FDCWD, path, &text) < 0 ? NULL : buf_cstr(&text);
    const char *line = lines ? strstr(lines, key) : NULL;
    return line && line[strlen(key)] != '0';
}

bool cgroup_ran_out_of_memory(const struct cgroup_set *s)
{
    for (size_t i = 0; i < s->nmade; i++)
        if (counts_a_kill(s->made[i], "memory.events") ||
            counts_a_kill(s->made[i], "memory.oom_control"))
            return true;
    return false;
}

void cgroup_close(struct cgroup_set *s)
{
    while (s->n)
        close(s->tasks[--s->n]);
    if (s->v2 >= 0)
        close(s->v2);
    if (s->v2_procs >= 0)
        close(s->v2_procs);
    s->v2 = s->v2_procs = -1;
}

int cgroup_remove_made(struct cgroup_set *s)
{
    int failure = 0;

    while (s->nmade) {
        char *path = s->made[--s->nmade];
        if (rmdir(path) < 0 && errno != ENOENT)
            failure = -errno;
        free(path);
    }
    return failure;
}

/* ---- what exists already ------------------------------------------------------------------------
 */

int cgroup_open(const char *uuid, const char *app, struct cgroup_set *ret, struct err *e)
{
    struct hierarchy all[CG_CONTROLLERS + 1];
    size_t n = hierarchies_all(all);
    char path[PATH_LEN];

    *ret = (struct cgroup_set){.v2 = -1, .v2_procs = -1};
    for (size_t i = 0; i < n; i++) {
        snprintf(path, sizeof(path), "%s/" CGROUP_PARENT "/%s.%s", all[i].path, uuid, app);
        cleanup_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int r = dir < 0 ? -errno : open_group(ret, all[i].version, dir);
        if (r < 0 && r != -ENOENT)
            return err_set(e, r, "open the control group \"%s\"", path);
    }
    return ret->n || ret->v2 >= 0
               ? 0
               : err_set(e, -ENOENT, "app \"%s\" has no control group: does it run?", app);
}
