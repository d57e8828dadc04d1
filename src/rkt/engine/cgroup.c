#include "rkt/engine/cgroup_internal.h"

#include <fcntl.h>
#include <linux/sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include "base/file.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/failpoint.h"

struct group { /* one of an app's, while it is made */
    struct hierarchy where;
    int dir;
    char *path;
};
struct groups {
    const struct cgroup_place *place;
    const char *app;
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

/* The app's group in that hierarchy, made when it is first asked for. */
static int group_in(struct groups *g, const struct hierarchy *h)
{
    for (size_t i = 0; i < g->n; i++)
        if (strcmp(g->v[i].where.path, h->path) == 0)
            return g->v[i].dir;
    cleanup_free char *path =
        xasprintf("%s/%s/%s.%s", h->path, g->place->parent, g->place->uuid, g->app);
    int r = group_make(h, path);
    failpoint();
    int fd = r < 0 ? -1 : open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return r < 0 ? r : -errno;
    g->v[g->n++] = (struct group){*h, fd, take_ptr(&path)};
    return fd;
}

static int set_limit(struct groups *g, const struct limit *l)
{
    struct hierarchy h = hierarchy_of(l->controller);
    int dir = h.version ? group_in(g, &h) : -EOPNOTSUPP;
    int r = dir < 0 ? dir : 0;

    for (size_t i = 0; r == 0 && i < LIMIT_FILES_MAX; i++) {
        const char *file = l->files[h.version - 1][i].file,
                   *value = l->files[h.version - 1][i].value;
        if (!file)
            break;
        r = group_write(dir, file, value);
        if (r == -ENOENT && h.version == 2 &&
            (r = group_hand_down(&h, g->place, l->controller)) == 0)
            r = group_write(dir, file, value);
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
static int set_limits(struct groups *g, const struct plan_app *app, bool lenient, struct err *e)
{
    struct limit limits[LIMITS_MAX];
    size_t n = limits_list(&app->limits, tasks_max(), limits);

    for (size_t i = 0; i < n; i++) {
        const char *name = controller_name(limits[i].controller);
        if (limits[i].controller == CG_PIDS &&
            ac_pairs_get(&app->options.cgroup_conf, CGROUP_TASKS_KEY))
            continue;
        int r = set_limit(g, &limits[i]);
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
static int set_devices(struct groups *g, const struct plan_app *app, struct err *e)
{
    cleanup_free struct device_rule *rules = xcalloc(DEVICE_RULES_MAX, sizeof(*rules));
    size_t n = devices_list(app, rules);
    struct hierarchy h = hierarchy_of(CG_DEVICES);
    int dir = h.version ? group_in(g, &h) : -EOPNOTSUPP;

    if (dir < 0)
        return err_set(e, dir, "make a control group for devices below " CGROUP_ROOT);
    int r = h.version == 1 ? devices_limit_v1(dir, rules, n) : devices_limit_v2(dir, rules, n);
    return r < 0 ? err_set(e, r, "limit the devices of app \"%s\"", app->name) : 0;
}

/* A controller that cannot be had matters only to a limit, which says so itself. */
static int join_all(struct groups *g, struct err *e)
{
    for (enum controller c = 0; c < CG_CONTROLLERS; c++) {
        const struct hierarchy h = hierarchy_of(c);
        const int dir = h.version ? group_in(g, &h) : 0;

        if (dir < 0)
            return err_set(e, dir, "make a control group in %s/%s", h.path, g->place->parent);
        if (h.version == 2 && c != CG_DEVICES)
            (void)group_hand_down(&h, g->place, c);
    }
    return 0;
}

/* The name of a file begins with its controller, so only one hierarchy has it. */
static int write_conf(const struct groups *g, const struct ac_pairs *conf, struct err *e)
{
    for (const struct ac_pair *p = conf->v; p && p < conf->v + conf->n; p++) {
        const bool optional = p->name[0] == '-';
        int r = -ENOENT;

        for (size_t i = 0; r == -ENOENT && i < g->n; i++)
            r = group_write(g->v[i].dir, p->name + optional, p->value);
        if (r < 0 && !(optional && r == -ENOENT))
            return err_set(e, r, "set %s to \"%s\" in the app's control group", p->name + optional,
                           p->value);
    }
    return 0;
}

#define MEMORY_STAT_MAX 16384 /* bytes; the file has about 70 short lines */

/* The bytes of clean page cache, which the kernel drops when the limit falls. */
static int64_t clean_cache(const struct group *g)
{
    static const struct {
        const char *keys[2]; /* by version */
        int sign;
    } parts[] = {{{"\ntotal_active_file ", "\nactive_file "}, 1},
                 {{"\ntotal_inactive_file ", "\ninactive_file "}, 1},
                 {{"\ntotal_dirty ", "\nfile_dirty "}, -1},
                 {{"\ntotal_writeback ", "\nfile_writeback "}, -1}};
    cleanup_buf struct buf text = {.max = MEMORY_STAT_MAX};
    const char *lines = file_read(g->dir, "memory.stat", &text) < 0 ? NULL : buf_cstr(&text);
    int64_t sum = 0;

    for (size_t i = 0; lines && i < ARRAY_LEN(parts); i++) {
        const char *key = parts[i].keys[g->where.version - 1], *line = strstr(lines, key);
        sum += line ? parts[i].sign * strtoll(line + strlen(key), NULL, 10) : 0;
    }
    return sum;
}

/* Version 2 would kill the app instead. */
static bool uses_more(const struct groups *g, uint64_t bytes)
{
    static const char *const files[] = {"memory.usage_in_bytes", "memory.current"};
    cleanup_buf struct buf text = {.max = 32};

    for (size_t i = 0; bytes && i < g->n; i++)
        if (file_read(g->v[i].dir, files[g->v[i].where.version - 1], &text) == 0)
            return buf_cstr(&text) && strtoull(buf_cstr(&text), NULL, 10) >
                                          bytes + (uint64_t)MAX(clean_cache(&g->v[i]), 0);
    return false;
}

int cgroup_update(const struct cgroup_place *place, const struct plan_app *app, bool lenient,
                  struct err *e)
{
    __attribute__((cleanup(cleanup_groups_p))) struct groups g = {place, app->name};
    const int r = join_all(&g, e);

    if (r < 0)
        return r;
    if (uses_more(&g, app->limits.memory_bytes))
        return err_say(e, -EBUSY, "app \"%s\" uses more memory than the new limit", app->name);
    /* In version 1, the limit of memory and swap has to rise before that of memory, and fall after.
     */
    (void)write_conf(&g, &app->options.cgroup_conf, NULL);
    return set_limits(&g, app, lenient, e) ?: write_conf(&g, &app->options.cgroup_conf, e);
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

int cgroup_make(const struct cgroup_place *place, const struct plan_app *app, bool lenient,
                bool all_devices, struct cgroup_set *ret, struct err *e)
{
    __attribute__((cleanup(cleanup_groups_p))) struct groups g = {place, app->name};

    *ret = (struct cgroup_set){.v2 = -1, .v2_procs = -1};
    int r = place->all_controllers ? join_all(&g, e) : 0;
    if (r == 0 && !all_devices)
        r = set_devices(&g, app, e);
    if (r == 0)
        r = set_limits(&g, app, lenient, e) ?: write_conf(&g, &app->options.cgroup_conf, e);
    for (size_t i = 0; i < g.n && r == 0; i++) {
        r = open_group(ret, g.v[i].where.version, g.v[i].dir);
        if (r < 0)
            err_set(e, r, "open the control group \"%s\"", g.v[i].path);
        ret->made_below[ret->nmade] = strlen(g.v[i].where.path);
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

int cgroup_open(const struct cgroup_place *place, const char *app, struct cgroup_set *ret,
                struct err *e)
{
    struct hierarchy all[CG_CONTROLLERS + 1];
    size_t n = hierarchies_all(all);
    char path[GROUP_PATH];

    *ret = (struct cgroup_set){.v2 = -1, .v2_procs = -1};
    for (size_t i = 0; i < n; i++) {
        snprintf(path, sizeof(path), "%s/%s/%s.%s", all[i].path, place->parent, place->uuid, app);
        cleanup_close int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        int r = dir < 0 ? -errno : open_group(ret, all[i].version, dir);
        if (r < 0 && r != -ENOENT)
            return err_set(e, r, "open the control group \"%s\"", path);
    }
    return ret->n || ret->v2 >= 0
               ? 0
               : err_set(e, -ENOENT, "app \"%s\" has no control group: does it run?", app);
}
