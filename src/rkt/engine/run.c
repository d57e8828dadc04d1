#include "rkt/engine/run_internal.h"

#include <fcntl.h>
#include <linux/sched.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "rkt/engine/cgroup.h"
#include "rkt/engine/confine.h"
#include "rkt/engine/failpoint.h"
#include "rkt/engine/guard.h"
#include "rkt/engine/hostside.h"
#include "rkt/engine/load.h"
#include "rkt/engine/ready.h"
#include "rkt/engine/record.h"
#include "rkt/engine/sandbox.h"
#include "rkt/engine/signals.h"

/* stage0 hands over the pod's lock. Without it we take it: two engines on one pod would ruin it. */
static int hold_lock(int podfd, struct err *e)
{
    const char *text = getenv("RKT_LOCK_FD");
    long fd = text ? strtol(text, NULL, 10) : -1;

    if (fd > 2 && fcntl((int)fd, F_SETFD, FD_CLOEXEC) == 0)
        return 0;
    return flock(podfd, LOCK_EX | LOCK_NB) < 0 ? err_set(e, -errno, "lock the pod") : 0;
}

/* Before anything is opened: where users are mapped this changes what paths lead to. */
static int choose_users(struct run *run, struct err *e)
{
    int r = users_parse(run->settings->private_users, &run->users, e);

    run->users_ns = run->users_net = -1;
    if (r < 0 || run->users.count == 0 || run->inside.fly)
        return r;
    run->inside.own_users = true;
    run->users_ns =
        users_namespace(&run->users, run_network_is_own(run) ? &run->users_net : NULL, e);
    return run->users_ns < 0 ? run->users_ns : users_map_trees(run->users_ns, HOST_TREES_DIR, e);
}

/* A mutable pod starts without apps, and its own isolators are its kernel settings. */
static int read_sandbox(struct run *run, struct err *e)
{
    const struct pod_manifest *m = &run->manifest;
    struct app_limits limits;

    if (run->inside.fly || run->settings->interactive)
        return err_say(e, ERR_USAGE, "a mutable pod can be neither fly nor interactive");
    run->cgroups.all_controllers = true;
    run->inside.of_kubernetes = access(MUTABLE_CRI_FILE, F_OK) == 0;
    int r = isolators_decode(&run->arena, m->isolators, m->nisolators, false, &limits, e);
    run->inside.sysctls = limits.sysctls;
    return r < 0 ? r : cgroup_leave_parent(&run->cgroups, e);
}

static int read_plan(struct run *run, struct err *e)
{
    const struct settings *s = run->settings;
    int r = load_manifest(&run->arena, &run->manifest, e)
                ?: cgroup_place_read(run->parent.podfd, run->uuid, &run->cgroups, e);

    if (r == 0 && s->is_mutable)
        return read_sandbox(run, e);
    return r < 0 ? r
                 : load_plan(&run->arena, &run->manifest, s->best_effort_limits || run->inside.fly,
                             s->no_seccomp, &run->inside.plan, e);
}

static int await_app(struct run *run, size_t i, struct err *e)
{
    struct plan_app *app = &run->inside.plan.apps[i];
    struct watched_app *w = &run->parent.apps[i];
    char path[40];

    if (run->inside.fly) { /* its /dev is the host's */
        fprintf(stderr, "run: with fly an app cannot say that it is ready: it is when it runs\n");
        return 0;
    }
    snprintf(path, sizeof(path), "/dev/notify-%zu", i);
    w->notices = ready_listen(run->inside.dev, path + strlen("/dev/"), e);
    if (w->notices < 0)
        return w->notices;
    plan_set_env(app, "NOTIFY_SOCKET", path);
    w->awaited = true;
    run->parent.awaited++;
    return 0;
}

static int await_apps(struct run *run, struct err *e)
{
    int r = ready_open(&run->parent.up, &run->inside.up, e);

    run->parent.awaited = 1;
    for (size_t i = 0; r == 0 && run->parent.up >= 0 && i < run->inside.plan.n; i++)
        if (run->inside.plan.apps[i].notifies)
            r = await_app(run, i, e);
    return r;
}

static bool is_ignored(int signal)
{
    struct sigaction action;

    return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

static int open_channels(struct run *run, struct err *e)
{
    sigset_t signals;
    int pair[2], on = 1;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) < 0 ||
        setsockopt(pair[0], SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)) < 0)
        return err_set(e, -errno, "make the pod's socket");
    run->parent.events = pair[0];
    run->events = run->inside.events = pair[1];
    int r = await_apps(run, e);
    if (r < 0)
        return r;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    if (!is_ignored(SIGHUP)) /* Under nohup, the end of the terminal does not stop the pod. */
        sigaddset(&signals, SIGHUP);
    if (run->settings->is_mutable)
        sigaddset(&signals, SIGCHLD);
    signals_add_forwarded(&signals);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    run->parent.signals = signalfd(-1, &signals, SFD_CLOEXEC);
    return run->parent.signals < 0 ? err_set(e, -errno, "wait for signals") : 0;
}

static uint64_t namespaces(const struct run *run)
{
    uint64_t flags = CLONE_NEWPID | CLONE_NEWNS;

    if (run->inside.fly)
        return CLONE_NEWNS;
    if (inside_owns(&run->inside) & OWN_UTS)
        flags |= CLONE_NEWUTS;
    if (run->settings->ipc != IPC_PARENT)
        flags |= CLONE_NEWIPC;
    if (run->inside.loopback)
        flags |= CLONE_NEWNET;
    return flags;
}

/* The child is born in the pod's network, and this process returns to the host's. */
static long clone_in_network(const struct run *run, struct clone_args *args)
{
    int netns = run->inside.netns;
    cleanup_close int home = netns >= 0 ? open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC) : -1;

    if (netns >= 0 && (home < 0 || setns(netns, CLONE_NEWNET) < 0))
        return -1;
    long pid = syscall(SYS_clone3, args, sizeof(*args));
    if (pid != 0 && home >= 0 && setns(home, CLONE_NEWNET) < 0) {
        if (pid > 0)
            kill((pid_t)pid, SIGKILL);
        return -1;
    }
    return pid;
}

/* Returns 0 in the supervisor. The helper stores the supervisor's PID in *ret, and exits with 0 or
 * an errno. */
static long helper_main(const struct run *run, uint64_t flags, pid_t *ret)
{
    struct clone_args args = {.flags = flags | CLONE_PARENT};

    if ((run->inside.netns >= 0 && setns(run->inside.netns, CLONE_NEWNET) < 0) ||
        setns(run->users_ns, CLONE_NEWUSER) < 0)
        _exit(errno);
    long pid = syscall(SYS_clone3, &args, sizeof(args));
    if (pid == 0)
        return 0;
    *ret = (pid_t)pid;
    _exit(pid < 0 ? errno : 0);
}

/* The pod's namespaces have to belong to the user namespace that owns its network. No process can
 * leave a user namespace again, so a helper enters it and makes the supervisor as our child. */
static long clone_in_users(const struct run *run, uint64_t flags)
{
    pid_t *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    int status = 0;

    if (shared == MAP_FAILED)
        return -1;
    pid_t helper = fork();
    long pid = helper == 0 ? helper_main(run, flags, shared) : -1;
    if (helper > 0 && waitpid(helper, &status, 0) == helper) {
        pid = status == 0 ? *shared : -1;
        errno = WIFEXITED(status) ? WEXITSTATUS(status) : EINTR;
    }
    munmap(shared, sizeof(*shared));
    return pid;
}

static int start_supervisor(struct run *run, struct err *e)
{
    struct clone_args args = {.flags = namespaces(run), .exit_signal = SIGCHLD};
    long pid =
        run->inside.own_users ? clone_in_users(run, args.flags) : clone_in_network(run, &args);

    if (pid == 0) {
        close(run->parent.events);
        if (run->parent.up >= 0)
            close(run->parent.up);
        if (run->hooks.supervisor)
            _exit(run->hooks.supervisor(run));
        supervisor_main(&run->inside);
    }
    failpoint();
    if (pid < 0)
        return err_set(e, -errno, "make the pod's namespaces");
    run->parent.supervisor = (pid_t)pid;
    return send(run->parent.events, "", 1, MSG_NOSIGNAL) == 1 ? 0
                                                              : err_set(e, -errno, "start the pod");
}

static int start(struct run *run, struct err *e)
{
    int r = hold_lock(run->parent.podfd, e);

    if (r == 0)
        record_parent(run->parent.podfd);
    if (r == 0)
        r = choose_users(run, e);
    if (r == 0)
        r = read_plan(run, e);
    if (r == 0)
        r = run_network_up(run, e);
    if (r == 0)
        r = run_open_apps(run, e);
    if (r == 0 && run->hooks.opened)
        r = run->hooks.opened(run, e);
    if (r == 0)
        r = open_channels(run, e);
    if (r == 0)
        r = start_supervisor(run, e);
    return r;
}

/* Mostly the groups are empty and known; else all that have the pod's name are looked for. */
static int remove_cgroups(struct run *run, bool started, struct err *e)
{
    int r = started && !run->settings->is_mutable ? 0 : -EBUSY;

    for (size_t i = 0; i < run->inside.plan.n && r == 0; i++)
        r = cgroup_remove_made(&run->inside.plan.apps[i].cgroups);
    return r < 0 && run->cgroups.uuid ? cgroup_remove(&run->cgroups, e) : 0;
}

/* The pod is over, and its code stands: what is left behind can only be told. */
static void clean_up(struct run *run, bool started)
{
    struct err e = {0};

    failpoint();
    /* A start may have failed for lack of descriptors, and the removal needs some. */
    for (size_t i = 0; !started && run->parent.n && i < 2; i++)
        cleanup_close_p(&run->parent.apps[0].pipes[i]);
    if (remove_cgroups(run, started, &e) < 0)
        fprintf(stderr, "run: %s\n", e.msg);
    if (run->inside.netns >= 0 && run_network_leave(run, &e) < 0)
        fprintf(stderr, "run: %s\n", e.msg);
}

/* The title erases the environment. The plugins that remove the pod's network still need PATH, to
 * find iptables. */
static void retitle(const char *title)
{
    const char *given = getenv("PATH");
    cleanup_free char *path = given ? xstrdup(given) : NULL;

    guard_retitle(title);
    if (path)
        (void)setenv("PATH", path, 1);
}

static int run_pod(struct run *run, const char *uuid, struct err *e)
{
    cleanup_free char *title = xasprintf("rkt-pod %s", uuid);

    run->title = title;
    run->uuid = title + strlen("rkt-pod ");
    failpoint_role("parent");
    arena_init(&run->arena, PLAN_MAX);
    run->parent.podfd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    run->parent.console.terminal = -1;
    run->inside.netns = run->inside.proc = run->inside.shm = -1;
    int r = start(run, e);
    bool started = r == 0;
    if (started) {
        failpoint();
        run_close_apps(run);
        retitle(run->title);
        if (!run->settings->is_mutable)
            record_pod(run->parent.podfd, run->parent.supervisor);
        run_network_check_firewall(run);
        if (run->hooks.watch)
            r = run->hooks.watch(run);
        else
            r = run->settings->is_mutable ? sandbox_watch(run) : parent_watch(&run->parent);
    }
    clean_up(run, started);
    arena_deinit(&run->arena);
    return r;
}

int run_with_hooks(const struct settings *s, const char *uuid, struct run_hooks hooks,
                   struct err *e)
{
    cleanup_free char *hostname =
        s->hostname && *s->hostname ? xstrdup(s->hostname) : xasprintf("rkt-%s", uuid);
    struct run run = {
        .hooks = hooks,
        .settings = s,
        .inside = {.settings = s, .hostname = hostname, .caps_max = confine_bounding()}};

    return run_pod(&run, uuid, e);
}

int engine_run(const struct settings *s, const char *uuid, struct err *e)
{
    return run_with_hooks(s, uuid, (struct run_hooks){0}, e);
}

int engine_fly(const struct settings *s, const char *uuid, struct err *e)
{
    struct run run = {.settings = s,
                      .inside = {.settings = s, .fly = true, .caps_max = confine_bounding()}};

    return run_pod(&run, uuid, e);
}
