#include "consul-template/child.h"

#include <fnmatch.h>
#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/rng.h"
#include "consul-template/say.h"

#define CODE_UNKNOWN 127

void child_init(struct child *c, const struct conf *conf)
{
    *c = (struct child){.conf = conf, .fd = -1, .deadline_ns = UINT64_MAX};
}

/*
 * Its environment.
 */

static bool fits(char *const *globs, const char *name)
{
    for (; globs && *globs; globs++)
        if (fnmatch(*globs, name, 0) == 0)
            return true;
    return false;
}

static bool keeps(const struct conf *c, const char *variable)
{
    cleanup_free char *name = xasprintf("%.*s", (int)strcspn(variable, "="), variable);

    return !c->env_pristine && !fits(c->env_deny, name) &&
           (!c->env_allow || fits(c->env_allow, name));
}

/* Strings stay whose they are. Of two with one name the shell takes the last. */
static char **make_environment(const struct conf *c, char **more)
{
    size_t n = 0, k = 0;

    for (char **at = environ; *at; at++)
        n++;
    for (char **at = c->env_custom; at && *at; at++)
        n++;
    for (char **at = more; *at; at++)
        n++;
    char **ret = xcalloc(n + 1, sizeof *ret);
    for (char **at = environ; *at; at++)
        if (keeps(c, *at))
            ret[k++] = *at;
    for (char **at = c->env_custom; at && *at; at++)
        ret[k++] = *at;
    for (char **at = more; *at; at++)
        ret[k++] = *at;
    return ret;
}

/*
 * Its life.
 */

int child_start(struct child *c, struct err *e)
{
    char **environment = make_environment(c->conf, c->variables);
    sigset_t none;
    pid_t pid = fork();

    if (pid == 0) {
        setpgid(0, 0);
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, NULL);
        signal(SIGPIPE, SIG_DFL);
        execle("/bin/sh", "sh", "-c", c->conf->exec, (char *)NULL, environment);
        _exit(CODE_UNKNOWN);
    }
    free(environment);
    if (pid < 0)
        return err_set(e, -errno, "start %s", c->conf->exec);
    setpgid(pid, pid); /* whoever comes first */
    c->pid = pid;
    if (c->conf->exec_timeout_ns)
        c->deadline_ns = clock_mono_ns(&clock_system) + c->conf->exec_timeout_ns;
    c->fd = (int)syscall(SYS_pidfd_open, pid, 0);
    say(SAY_INFO, "(child) started: %s", c->conf->exec);
    return c->fd < 0 ? err_set(e, -errno, "watch %s", c->conf->exec) : 0;
}

void child_signal(const struct child *c, int signal)
{
    if (c->pid)
        kill(-c->pid, signal);
}

static int forget(struct child *c)
{
    int status = 0;

    waitpid(c->pid, &status, 0);
    close(take_fd(&c->fd));
    c->pid = 0;
    return WIFEXITED(status) ? WEXITSTATUS(status) : CODE_UNKNOWN;
}

static bool ends_within(const struct child *c, uint64_t ns)
{
    struct pollfd p = {.fd = c->fd, .events = POLLIN};

    return poll(&p, 1, (int)MIN(ns / NS_PER_MS, (uint64_t)INT32_MAX)) > 0;
}

void child_stop(struct child *c)
{
    if (!c->pid)
        return;
    child_signal(c, conf_signal(c->conf->exec_kill_signal));
    if (!ends_within(c, c->conf->exec_kill_timeout_ns)) {
        say(SAY_WARN, "(child) it did not end in time and is killed");
        child_signal(c, SIGKILL);
    }
    forget(c);
}

int child_reload(struct child *c, struct err *e)
{
    const int signal = conf_signal(c->conf->exec_reload_signal);
    struct rng rng;

    rng_seed_os(&rng);
    if (c->conf->exec_splay_ns && ends_within(c, rng_below(&rng, c->conf->exec_splay_ns)))
        return 0; /* nothing is left to tell */
    if (signal) {
        say(SAY_INFO, "(child) told of the change");
        child_signal(c, signal);
        return 0;
    }
    child_stop(c);
    return child_start(c, e);
}

int child_ended(struct child *c)
{
    return c->pid && ends_within(c, 0) ? forget(c) : -1;
}
