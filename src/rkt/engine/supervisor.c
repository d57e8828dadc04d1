#include "rkt/engine/inside.h"

#include <fcntl.h>
#include <grp.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "rkt/appc/stopping.h"
#include "rkt/engine/cgroup.h"
#include "rkt/engine/confine.h"
#include "rkt/engine/failpoint.h"
#include "rkt/engine/guard.h"
#include "rkt/engine/mnt.h"

noreturn void inside_fail(const struct inside *p, uint32_t app, const struct err *e)
{
    struct event ev = {.kind = EVENT_FAILED, .app = app};

    memcpy(ev.text, e->msg, sizeof(ev.text));
    (void)event_send(p->events, &ev, 0, -1);
    _exit(EXIT_ENGINE);
}

/* Root of the pod: until its users were given to it, the process has none. */
int inside_become_root(const struct inside *p, struct err *e)
{
    if (p->own_users &&
        (setgroups(0, NULL) < 0 || setresgid(0, 0, 0) < 0 || setresuid(0, 0, 0) < 0))
        return err_set(e, -errno, "become the pod's root");
    return 0;
}

unsigned inside_owns(const struct inside *p)
{
    /* Kubernetes' hostNetwork includes the host's name. */
    const bool host_uts = p->of_kubernetes && !p->own_net && !p->own_users;

    return (p->own_net ? OWN_NET : 0) | (host_uts ? 0 : OWN_UTS) |
           (p->settings->ipc == IPC_PARENT ? 0 : OWN_IPC);
}

/* Waits until the parent says that all is ready. From then on its death is ours; should it have
 * died before that was agreed on, the socket is at its end. */
static int follow_parent(const struct inside *p, struct err *e)
{
    char go;

    if (recv(p->events, &go, 1, 0) != 1)
        _exit(EXIT_ENGINE);
    int r = inside_become_root(p, e);
    if (r < 0)
        return r;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return err_set(e, -errno, "follow the parent");
    if (recv(p->events, &go, 1, MSG_DONTWAIT | MSG_PEEK) == 0)
        _exit(EXIT_ENGINE);
    return 0;
}

static int loopback_up(void)
{
    failpoint();
    cleanup_close int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    struct ifreq req = {.ifr_name = "lo", .ifr_flags = IFF_UP};

    return s < 0 || ioctl(s, SIOCSIFFLAGS, &req) < 0 ? -errno : 0;
}

/* rkt may run in a chroot: a folder as root, while the namespace has another. A pivot would leave
 * that one in place, the host's, for whoever enters the namespace. Entering it ourselves leads
 * there. */
static int go_to_namespace_root(void)
{
    cleanup_close int self = (int)syscall(SYS_pidfd_open, getpid(), 0);

    return self < 0 || setns(self, CLONE_NEWNS) < 0 ? -errno : 0;
}

/* From here on no process of the pod has a way to the host's files but what is mounted for it. */
static int leave_host(const struct inside *p, struct err *e)
{
    int r = go_to_namespace_root();

    if (r < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
        return err_set(e, r < 0 ? r : -errno, "cut the pod's mounts off the host's");
    r = mnt_attach(p->world, AT_FDCWD, "/");
    if (r < 0)
        return err_set(e, r, "mount the pod's empty root");
    r = template_mount(p, e);
    if (r < 0)
        return r;
    r = mnt_pivot(p->world);
    return r < 0 ? err_set(e, r, "leave the host's root") : 0;
}

/* The pod's namespaces are entered, and the host's /proc still there to reach them by. */
static int set_sysctls(const struct inside *p, struct err *e)
{
    unsigned own = inside_owns(p);
    int r = sysctl_set(AT_FDCWD, &p->sysctls, own, e);

    for (size_t i = 0; i < p->plan.n && r == 0; i++)
        r = sysctl_set(AT_FDCWD, &p->plan.apps[i].limits.sysctls, own, e);
    return r;
}

int supervisor_set_up(const struct inside *p, struct err *e)
{
    int r = follow_parent(p, e);

    if (r == 0 && setsid() < 0)
        r = err_set(e, -errno, "begin a session");
    if (p->fly)
        return r == 0 ? leave_host(p, e) : r;
    if (r == 0 && inside_owns(p) & OWN_UTS && sethostname(p->hostname, strlen(p->hostname)) < 0)
        r = err_set(e, -errno, "set the host name \"%s\"", p->hostname);
    if (r == 0 && p->loopback && (r = loopback_up()) < 0)
        r = err_set(e, r, "bring up the loopback interface");
    if (r == 0)
        r = set_sysctls(p, e);
    return r < 0 ? r : leave_host(p, e);
}

#define NEVER UINT64_MAX

struct crew {             /* the apps, as their supervisor knows them */
    pid_t *pids;          /* 0: ended */
    uint64_t *kill_at_ns; /* When each app is killed, or NEVER. It counts only while stopping. */
    bool *killed;         /* Whether each app has been killed at its time limit. */
    size_t n, left;
    bool stopping; /* The apps have been sent their stop signals. */
};

static void tell(const struct inside *p, enum event_kind kind, size_t app, int32_t value, pid_t pid)
{
    struct event ev = {.kind = kind, .app = (uint32_t)app, .value = value};

    (void)event_send(p->events, &ev, pid, -1);
}

/* Apps wait at the end of their own preparations until the pipe is closed by all who had it, which
 * is when the supervisor and the other apps have given up their rights: no app's code runs beside a
 * process that could be taken over to reach the host. */
static void start_apps(const struct inside *p, struct crew *c, struct err *e)
{
    int ready[2];

    if (pipe2(ready, O_CLOEXEC) < 0) {
        err_set(e, -errno, "make a pipe");
        inside_fail(p, EVENT_POD, e);
    }
    for (size_t i = 0; i < c->n; i++) {
        failpoint();
        bool pid1 = p->plan.apps[i].pid1;
        pid_t pid = cgroup_fork(&p->plan.apps[i].cgroups, pid1 ? CLONE_NEWPID : 0);
        if (pid == 0)
            app_main(p, (uint32_t)i, ready);
        if (pid < 0) {
            err_set(e, -errno, "start app \"%s\"", p->plan.apps[i].name);
            inside_fail(p, EVENT_POD, e);
        }
        c->pids[i] = pid;
        c->left++;
        tell(p, EVENT_STARTED, i, pid1 ? 1 : pid, pid);
    }
}

/* What is kept: the socket, and the right to signal the apps. */
static void give_up_rights(struct inside *p, struct err *e)
{
    if (p->events != 0 && dup2(p->events, 0) < 0) {
        err_set(e, -errno, "keep the socket");
        inside_fail(p, EVENT_POD, e);
    }
    p->events = 0;
    int r = confine_caps(CAP_BIT_KILL, CAP_BIT_KILL);
    if (r < 0) {
        err_set(e, r, "give up rights");
        inside_fail(p, EVENT_POD, e);
    }
    failpoint();
    guard_retitle(p->hostname ? p->hostname : "rkt");
    close_range(1, ~0U, 0); /* last: the apps wait for it */
}

static uint64_t deadline_ns(uint64_t timeout_ns)
{
    return timeout_ns == STOP_TIMEOUT_NONE ? NEVER : clock_mono_ns(&clock_system) + timeout_ns;
}

static void stop_all(const struct inside *p, struct crew *c)
{
    if (c->stopping)
        return;
    c->stopping = true;
    for (size_t i = 0; i < c->n; i++) {
        c->kill_at_ns[i] = deadline_ns(p->plan.apps[i].stop_timeout_ns);
        if (c->pids[i] <= 0)
            continue;
        kill(c->pids[i], p->plan.apps[i].stop_signal);
        kill(-c->pids[i], SIGCONT); /* A paused app could not act on it. systemd does the same. */
    }
}

/* The time limit of `rkt stop --timeout` comes over the socket, because apps can send signals. */
static void take_timeout(const struct inside *p, struct crew *c)
{
    uint64_t timeout_ns;

    while (recv(p->events, &timeout_ns, sizeof(timeout_ns), MSG_DONTWAIT) == sizeof(timeout_ns))
        for (size_t i = 0; i < c->n; i++)
            c->kill_at_ns[i] = deadline_ns(timeout_ns);
}

/* Kills the apps whose time is up. Returns the nanoseconds until the next one's is, or NEVER. Each
 * is reported only once, because the host of a virtual machine refuses a repeated report. */
static uint64_t kill_overdue(const struct inside *p, struct crew *c)
{
    uint64_t now = clock_mono_ns(&clock_system), next = NEVER;

    for (size_t i = 0; i < c->n; i++) {
        if (c->pids[i] == 0 || c->killed[i] || c->kill_at_ns[i] == NEVER)
            continue;
        if (c->kill_at_ns[i] > now) {
            next = MIN(next, c->kill_at_ns[i] - now);
            continue;
        }
        tell(p, EVENT_OVERDUE, i, 0, 0);
        kill(c->pids[i], SIGKILL);
        c->killed[i] = true;
    }
    return next;
}

static int exit_code(int status)
{
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* Children of apps that outlived them are reaped too, and nothing is said of them. */
static void reap(const struct inside *p, struct crew *c)
{
    int status;
    pid_t pid;

    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        for (size_t i = 0; i < c->n; i++) {
            if (c->pids[i] != pid)
                continue;
            c->pids[i] = 0;
            c->left--;
            tell(p, EVENT_EXITED, i, exit_code(status), 0);
            if (exit_code(status) != 0 && c->left)
                stop_all(p, c);
        }
    }
}

static int next_signal(const sigset_t *signals, uint64_t timeout_ns)
{
    const struct timespec t = {(time_t)(timeout_ns / NS_PER_S), (long)(timeout_ns % NS_PER_S)};

    return sigtimedwait(signals, NULL, timeout_ns == NEVER ? NULL : &t);
}

static void supervise(const struct inside *p, struct crew *c, const sigset_t *signals)
{
    while (c->left) {
        failpoint();
        if (next_signal(signals, c->stopping ? kill_overdue(p, c) : NEVER) == SIGTERM) {
            stop_all(p, c);
            take_timeout(p, c);
        }
        reap(p, c);
    }
}

/* In a mutable pod the kernel reaps the orphans, and only the parent's SIGKILL ends this. Later
 * apps are set up as root in this process' namespaces, so an app that may trace it must not be able
 * to move it to others. */
static noreturn void stand(struct inside *p, struct err *e)
{
    sigset_t all;

    give_up_rights(p, e);
    signal(SIGCHLD, SIG_IGN);
    sigfillset(&all);
    const int r = confine_idle();
    if (r < 0) {
        err_set(e, r, "load the supervisor's seccomp filter");
        inside_fail(p, EVENT_POD, e);
    }
    tell(p, EVENT_READY, 0, 0, 0);
    for (;;)
        sigsuspend(&all);
}

noreturn void supervisor_main(const struct inside *shared)
{
    struct inside p = *shared;
    struct err e = {0};
    failpoint_role("supervisor");
    struct crew c = {.n = p.plan.n,
                     .pids = xcalloc(p.plan.n, sizeof(pid_t)),
                     .kill_at_ns = xcalloc(p.plan.n, sizeof(uint64_t)),
                     .killed = xcalloc(p.plan.n, sizeof(bool))};
    sigset_t signals;

    p.supervisor = getpid();
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_SETMASK, &signals, NULL);
    if (supervisor_set_up(&p, &e) < 0)
        inside_fail(&p, EVENT_POD, &e);
    if (p.settings->is_mutable)
        stand(&p, &e);
    start_apps(&p, &c, &e);
    give_up_rights(&p, &e);
    supervise(&p, &c, &signals);
    _exit(0);
}
