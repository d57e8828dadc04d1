#include "consul-template/child.h"

#include <fnmatch.h>
#include <signal.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/process.h"
#include "base/rng.h"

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
static const char **make_environment(const struct conf *c, char **more)
{
    size_t n = 0, k = 0;

    for (char **at = environ; *at; at++)
        n++;
    for (char **at = c->env_custom; at && *at; at++)
        n++;
    for (char **at = more; *at; at++)
        n++;
    const char **ret = xcalloc(n + 1, sizeof *ret);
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
    cleanup_free const char **environment = make_environment(c->conf, c->variables);
    const struct process_conf conf = {.path = "/bin/sh",
                                      .argv =
                                          (const char *const[]){"sh", "-c", c->conf->exec, NULL},
                                      .env = environment,
                                      .inherit_stdin = true,
                                      .inherit_fds = true,
                                      .own_group = true};
    int r = process_start(&conf, &c->pid, NULL);

    if (r < 0)
        return err_set(e, r, "start %s", c->conf->exec);
    if (c->conf->exec_timeout_ns)
        c->deadline_ns = clock_mono_ns(&clock_system) + c->conf->exec_timeout_ns;
    c->fd = process_watch(c->pid);
    log_printf(LOG_INFO, "(child) started: %s", c->conf->exec);
    return c->fd < 0 ? err_set(e, c->fd, "watch %s", c->conf->exec) : 0;
}

void child_signal(const struct child *c, int signal)
{
    if (c->pid)
        kill(-c->pid, signal);
}

static int forget(struct child *c)
{
    int status = process_wait(c->pid);

    close(take_fd(&c->fd));
    c->pid = 0;
    return status >= 0 && WIFEXITED(status) ? WEXITSTATUS(status) : CODE_UNKNOWN;
}

void child_stop(struct child *c)
{
    if (!c->pid)
        return;
    if (process_stop(c->pid, true, conf_signal(c->conf->exec_kill_signal),
                     c->conf->exec_kill_timeout_ns))
        log_printf(LOG_WARN, "(child) it did not end in time and is killed");
    forget(c);
}

int child_reload(struct child *c, struct err *e)
{
    const int signal = conf_signal(c->conf->exec_reload_signal);
    struct rng rng;

    rng_seed_os(&rng);
    if (c->conf->exec_splay_ns &&
        process_ends_within(c->pid, rng_below(&rng, c->conf->exec_splay_ns)))
        return 0; /* nothing is left to tell */
    if (signal) {
        log_printf(LOG_INFO, "(child) told of the change");
        child_signal(c, signal);
        return 0;
    }
    child_stop(c);
    return child_start(c, e);
}

int child_ended(struct child *c)
{
    return c->pid && process_ends_within(c->pid, 0) ? forget(c) : -1;
}
