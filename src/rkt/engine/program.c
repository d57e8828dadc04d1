#include "rkt/engine/program.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "rkt/engine/diagnose.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/guard.h"

#define DEFAULT_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static int up = -1; /* closed by a program that begins: ready.h */

static bool is_quiet; /* Whoever reads that pipe shows the reason of a failure. */

static noreturn void fail(struct err *e, int code)
{
    if (up >= 0)
        (void)!write(up, e->msg, strlen(e->msg));
    if (!is_quiet)
        dprintf(STDERR_FILENO, "rkt: %s\n", e->msg);
    _exit(code);
}

void program_reset_signals(void)
{
    static const uint64_t by_default[4]; /* This is the kernel's struct sigaction with SIG_DFL. */
    sigset_t none;

    /* glibc refuses to change signals 32 and 33, which its posix_spawn leaves ignored. */
    for (int i = 1; i < NSIG; i++)
        syscall(SYS_rt_sigaction, i, by_default, NULL, sizeof(uint64_t));
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
}

/* A name without '/' is looked for in the app's PATH; anything else is as it stands, seen from the
 * working directory. */
static void find_program(const struct plan_app *app, const char *name, char out[PATH_MAX])
{
    const char *path = ac_pairs_get(&app->app->env, "PATH");
    struct stat st;

    snprintf(out, PATH_MAX, "%s", name);
    if (strchr(name, '/'))
        return;
    for (path = path ? path : DEFAULT_PATH; *path;) {
        size_t n = strcspn(path, ":");
        if (snprintf(out, PATH_MAX, "%.*s/%s", (int)n, path, name) < PATH_MAX &&
            stat(out, &st) == 0 && !S_ISDIR(st.st_mode) && access(out, X_OK) == 0)
            return;
        path += n + (path[n] == ':');
    }
    snprintf(out, PATH_MAX, "%s", name);
}

/* In a process that is confined already. */
static noreturn void execute(const struct plan_app *app, const char *path, const char *const *argv)
{
    struct err e = {0};

    execve(path, (char *const *)(uintptr_t)argv, app->env);
    int r = -errno;
    err_set(&e, r, "execute \"%s\"", path);
    diagnose_exec(path, r, &e);
    fail(&e, EXIT_EXEC);
}

static noreturn void find_and_execute(const struct plan_app *app, const char *const *argv)
{
    char path[PATH_MAX];

    find_program(app, argv[0], path);
    execute(app, path, argv);
}

static noreturn void execute_fd(const struct plan_app *app, int fd, const char *const *argv)
{
    struct err e = {0};

    syscall(SYS_execveat, fd, "", argv, app->env, AT_EMPTY_PATH);
    err_set(&e, -errno, "execute the host's \"%s\", which must be linked statically", argv[0]);
    fail(&e, EXIT_EXEC);
}

noreturn void program_visit(const struct plan_app *app, const struct confine *c,
                            const char *const *argv, int program_fd, int go, int report, pid_t *ret)
{
    char path[PATH_MAX], begin;
    struct err e = {0};

    up = report;
    is_quiet = report >= 0;
    find_program(app, argv[0], path);
    if (confine_self(c, NULL, &e) < 0)
        fail(&e, EXIT_ENGINE);
    pid_t pid = confine_clone(ret);
    if (pid == 0 && read(go, &begin, 1) == 1) {
        if (program_fd >= 0)
            execute_fd(app, program_fd, argv);
        execute(app, path, argv);
    }
    if (pid >= 0)
        _exit(0);
    err_set(&e, -errno, "start the command");
    fail(&e, EXIT_ENGINE);
}

/* The child that is being waited for, and gets the signals that are meant for the app. */
static volatile pid_t current;
/* A signal that came between two children, or 0. The next child gets it. */
static volatile sig_atomic_t pending;

/* A handler of root's takes none from the app's user: then this is the end. */
static void pass_on(int sig)
{
    if (current == 0) {
        pending = sig;
    } else if (kill(current, sig) < 0 && errno == EPERM) {
        signal(sig, SIG_DFL);
        raise(sig);
    }
}

/* The process of the app's own program while it runs beside this one: 0 before, and -1 after. */
static volatile pid_t program;
/* The signals that came before its number was known. */
static volatile sig_atomic_t early[NSIG];

/* Signals that do not stop the app are meant for its program, and not for a handler. */
static void pass_to_program(int sig)
{
    if (program == 0)
        early[sig] = 1;
    else if (program > 0)
        kill(program, sig);
}

/* The signals of faults keep their default, or this process would repeat a fault for ever. */
static void start_passing_on(const struct plan_app *app)
{
    for (int i = 1; i < NSIG; i++)
        if (i != SIGCHLD && i != SIGSEGV && i != SIGBUS && i != SIGILL && i != SIGFPE &&
            i != SIGSYS && i != SIGTRAP)
            signal(i, pass_to_program);
    signal(SIGTERM, pass_on);
    signal(app->stop_signal, pass_on);
}

/* For the process that becomes the app. */
static void stop_passing_on(const struct plan_app *app)
{
    signal(SIGTERM, SIG_DFL);
    signal(app->stop_signal, SIG_DFL);
    if (pending)
        raise(pending);
}

static int wait_for(pid_t pid)
{
    int status = 0;

    current = pid;
    if (pending)
        pass_on(pending);
    pending = 0;
    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return EXIT_ENGINE;
    current = 0;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

static int run_app(const struct plan_app *app, const struct confine *c)
{
    pid_t self = c->parent ? getpid() : 0;

    for (int i = 1; i < NSIG; i++)
        early[i] = 0; /* What came during the pre-start handler would only kill the program. */
    pid_t pid = fork();
    if (pid == 0) {
        confine_end_with(self);
        stop_passing_on(app);
        find_and_execute(app, app->app->exec);
    }
    program = pid;
    for (int i = 1; i < NSIG; i++)
        if (early[i])
            pass_to_program(i);
    if (up >= 0)
        close(take_fd(&up));
    int code = pid < 0 ? EXIT_ENGINE : wait_for(pid);
    program = -1;
    return code;
}

/* ---- handlers
 * ------------------------------------------------------------------------------------
 */

/* Handlers prepare what the app needs, and clean up, so they are root's with what root may in this
 * app. Its user cannot become root again: they are born before he is there, and wait for their
 * time.
 */
struct handler {
    pid_t pid; /* 0: there is none */
    int go;    /* a byte begins it; the end of the pipe ends it */
};

static noreturn void handler_main(const struct plan_app *app, const struct confine *c,
                                  const char *const *argv, const int ready[2], int go)
{
    struct confine root = *c;
    struct err e = {0};
    char begin;

    root.uid = root.gid = 0;
    root.ngids = 0;
    if (up >= 0)
        close(take_fd(&up));
    if (confine_self(&root, ready, &e) < 0)
        fail(&e, EXIT_ENGINE);
    if (read(go, &begin, 1) != 1)
        _exit(0);
    find_and_execute(app, argv);
}

static struct handler make_handler(const struct plan_app *app, const struct confine *c,
                                   const char *const *argv, const int ready[2])
{
    struct err e = {0};
    int go[2];

    if (!argv)
        return (struct handler){0};
    pid_t pid = pipe2(go, O_CLOEXEC) < 0 ? -1 : fork();
    if (pid < 0) {
        err_set(&e, -errno, "start a handler of app \"%s\"", app->name);
        fail(&e, EXIT_ENGINE);
    }
    close(go[pid != 0 ? 0 : 1]);
    if (pid == 0)
        handler_main(app, c, argv, ready, go[0]);
    return (struct handler){pid, go[1]};
}

static int run_handler(const struct handler *h)
{
    if (!h->pid)
        return 0;
    (void)!write(h->go, "", 1);
    close(h->go);
    return wait_for(h->pid);
}

/* The process that stays beside the app has no more rights than the app, which may be allowed to
 * trace it. */
static noreturn void run_handled(const struct plan_app *app, const struct confine *c,
                                 const int ready[2])
{
    struct confine child = *c;

    child.parent = c->parent ? getpid() : 0;
    const struct handler before = make_handler(app, &child, app->app->pre_start, ready),
                         after = make_handler(app, &child, app->app->post_stop, ready);
    struct err e = {0};

    if (confine_self(c, ready, &e) < 0)
        fail(&e, EXIT_ENGINE);
    start_passing_on(app);
    int code = run_handler(&before);
    if (code != 0) {
        err_set(&e, ERR_USAGE, "the pre-start handler of app \"%s\" ended with code %d", app->name,
                code);
        fail(&e, code);
    }
    if (!after.pid) {
        stop_passing_on(app);
        find_and_execute(app, app->app->exec);
    }
    code = run_app(app, c);
    (void)run_handler(&after);
    _exit(code);
}

static void settle(const struct plan_app *app, int until_up)
{
    const char *dir = app->app->working_dir ? app->app->working_dir : "/";
    struct err e = {0};

    up = until_up;
    if (chdir(dir) < 0) {
        err_set(&e, -errno, "working directory \"%s\"", dir);
        fail(&e, EXIT_EXEC);
    }
    guard_retitle(app->name); /* the host's environment goes with it */
}

noreturn void program_join(const struct plan_app *app, const struct confine *c, int until_up,
                           pid_t *ret)
{
    char path[PATH_MAX];
    struct err e = {0};

    settle(app, until_up);
    find_program(app, app->app->exec[0], path);
    if (confine_self(c, NULL, &e) < 0)
        fail(&e, EXIT_ENGINE);
    const pid_t pid = confine_clone(ret);
    if (pid > 0)
        _exit(0);
    if (pid == 0 && setsid() >= 0 && (!app->options.tty || ioctl(STDIN_FILENO, TIOCSCTTY, 0) == 0))
        execute(app, path, app->app->exec);
    err_set(&e, -errno, "make the app's process");
    fail(&e, EXIT_ENGINE);
}

noreturn void program_run(const struct plan_app *app, const struct confine *c, const int ready[2],
                          int until_up)
{
    char path[PATH_MAX];
    struct err e = {0};

    settle(app, until_up);
    if (app->app->pre_start || app->app->post_stop)
        run_handled(app, c, ready);
    find_program(app, app->app->exec[0], path);
    if (confine_self(c, ready, &e) < 0)
        fail(&e, EXIT_ENGINE);
    execute(app, path, app->app->exec);
}
