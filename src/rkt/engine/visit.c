#include "rkt/engine/visit.h"

#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/fsuid.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "rkt/engine/account.h"
#include "rkt/engine/apparmor.h"
#include "rkt/engine/confine.h"
#include "rkt/engine/console.h"
#include "rkt/engine/engine.h"
#include "rkt/engine/guard.h"
#include "rkt/engine/inside.h"
#include "rkt/engine/program.h"

noreturn void visit_fail(int report, const struct err *e)
{
    if (report < 0 || write(report, e->msg, strlen(e->msg)) < 0)
        dprintf(STDERR_FILENO, "enter: %s\n", e->msg);
    _exit(EXIT_ENGINE);
}

static int connect_stdio(const struct visit *v, struct err *e)
{
    bool terminal = v->stdio[0] < 0;
    int tty = terminal ? console_open_inside(v->events, 0, true, e) : -1;

    if (terminal && tty < 0)
        return tty;
    for (int i = 0; i < 3; i++)
        if (dup2(terminal ? tty : v->stdio[i], i) < 0)
            return err_set(e, -errno, "connect input and output");
    return 0;
}

static int join(const struct visit *v, struct err *e)
{
    int flags = CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWNET | CLONE_NEWCGROUP;

    if (setsid() < 0 || setns(v->target, flags | (v->own_users ? CLONE_NEWUSER : 0)) < 0)
        return err_set(e, -errno, "join the app \"%s\"", v->app->name);
    if (v->own_users) { /* A new terminal has to belong to the pod's root. */
        setfsgid(0);
        setfsuid(0);
    }
    return connect_stdio(v, e);
}

/* An app that may trace (CAP_SYS_PTRACE) can take over whatever it sees. So it sees nothing but the
 * command, born with the app's rights:
 *
 *   rkt enter ── host: leads the session, waits ──┬─ maker: gives up rights, ends
 *                                                 └─ command, in the pod's PID namespace
 *
 * host and maker share a page for the command's number. */
static volatile pid_t *command;
static volatile pid_t maker;
static bool ends_group;

/* A process never changes its own PID namespace, only that of its children. */
static int prepare_maker(const struct visit *v, struct err *e)
{
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) < 0)
        return err_set(e, -errno, "follow rkt");
    program_reset_signals();
    if (setns(v->pid_ns, CLONE_NEWPID) < 0 ||
        madvise((void *)(uintptr_t)command, sizeof(*command), MADV_DONTFORK) < 0)
        return err_set(e, -errno, "enter the pod");
    return 0;
}

/* The command may open its input and output again by name, as the user it runs as. */
static int take_account(const struct plan_app *app, struct confine *c, struct err *e)
{
    const char *dir = app->app->working_dir ?: "/";
    const int r = account_resolve(app->app->user, app->app->group, &c->uid, &c->gid, e);

    c->gids = app->app->gids;
    c->ngids = app->app->ngids;
    c->may_gain = app->limits.may_gain_privs;
    c->ambient = app->options.ambient_caps;
    c->file_caps = app->file_caps;
    for (int fd = 0; r == 0 && c->uid != 0 && fd < 3; fd++)
        (void)!fchown(fd, c->uid, (gid_t)-1);
    return r == 0 && chdir(dir) < 0 ? err_set(e, -errno, "working directory \"%s\"", dir) : r;
}

static noreturn void maker_main(const struct visit *v, int go)
{
    struct confine c = {.caps = v->app->limits.caps & v->caps_max,
                        .no_new_privs = v->app->limits.no_new_privs,
                        .seccomp = v->app->seccomp,
                        .may_clone = true};
    struct err e = {0};

    if ((v->as_app && take_account(v->app, &c, &e) < 0) || prepare_maker(v, &e) < 0)
        visit_fail(v->report, &e);
    int kept[] = {go, v->report < 0 ? go : v->report, v->program < 0 ? go : v->program};
    app_keep_only(kept, ARRAY_LEN(kept));
    program_visit(v->app, &c, v->argv, v->program < 0 ? -1 : kept[2], kept[0],
                  v->report < 0 ? -1 : kept[1], (pid_t *)(uintptr_t)command);
}

/* The pod cannot end until the command is reaped, and our ancestors may never do that. So the maker
 * is ended first, which could otherwise still make one. */
static void end_command(int sig)
{
    if (maker > 0 && waitpid(maker, NULL, WNOHANG) == 0) {
        kill(maker, SIGKILL);
        waitpid(maker, NULL, 0);
    }
    if (*command > 0) {
        kill(*command, SIGKILL);
        if (ends_group)
            kill(-*command, SIGKILL);
    }
    close_range(0, ~0U, 0); /* A command that has not been told to begin exits now. */
    if (ends_group)
        waitpid(*command > 0 ? *command : -1, NULL, 0);
    _exit(128 + sig);
}

static int await(pid_t pid)
{
    int status;

    while (waitpid(pid, &status, 0) < 0)
        if (errno != EINTR)
            return EXIT_ENGINE;
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* A group of its own, so that it does not signal us with it; one it can see, for shells that want
 * to give the terminal back to it. */
static void lead_group(bool has_terminal)
{
    (void)setpgid(*command, *command);
    if (has_terminal)
        (void)tcsetpgrp(STDIN_FILENO, *command);
}

/* Should rkt have ended before that was agreed on, we have another parent. */
static int follow_rkt(const struct visit *v, struct err *e)
{
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) < 0)
        return err_set(e, -errno, "follow rkt");
    if (getppid() != v->rkt)
        _exit(EXIT_ENGINE);
    return 0;
}

/* Follows rkt to its end; the terminal's signals are for the command. */
static int prepare_host(const struct visit *v, struct err *e)
{
    sigset_t all;

    command =
        mmap(NULL, sizeof(*command), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (command == MAP_FAILED)
        return err_set(e, -errno, "start the command");
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    ends_group = v->as_app;
    signal(SIGTERM, end_command);
    return follow_rkt(v, e);
}

/* SIGTERM is handled only once the maker's number is known. */
static void allow_sigterm(void)
{
    sigset_t term;

    sigemptyset(&term);
    sigaddset(&term, SIGTERM);
    sigprocmask(SIG_UNBLOCK, &term, NULL);
}

noreturn void visit_main(const struct visit *v)
{
    struct err e = {0};
    int go[2];

    if (apparmor_set_on_exec(v->app->options.apparmor, &e) < 0 || join(v, &e) < 0 ||
        prepare_host(v, &e) < 0)
        visit_fail(v->report, &e);
    guard_retitle(v->app->name);
    if (pipe2(go, O_CLOEXEC) < 0)
        _exit(EXIT_ENGINE);
    maker = fork();
    if (maker == 0)
        maker_main(v, go[0]);
    allow_sigterm();
    int code = maker < 0 ? EXIT_ENGINE : await(maker);
    if (*command > 0)
        lead_group(v->stdio[0] < 0);
    if (*command > 0 && v->report >= 0)
        (void)!write(v->report, "", 1);
    if (*command > 0 && write(go[1], "", 1) != 1) /* had we ended before, it would not begin */
        _exit(EXIT_ENGINE);
    close_range(0, ~0U, 0); /* the command's input and output are its own */
    _exit(*command > 0 ? await(*command) : code);
}
