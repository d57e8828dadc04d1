#include "rkt/engine/engine.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/syscall.h>

#include "rkt/appc/stopping.h"
#include "rkt/engine/load.h"
#include "rkt/engine/record.h"
#include "rkt/engine/signals.h"

/* Whether somebody holds the pod's lock, which its parent does to its end. */
static bool is_running(void)
{
    cleanup_close int fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd >= 0 && flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
}

/* The pod's lock is looked at after the process has been opened: as long as it is held the number
 * has not been given to another. */
int engine_stop(const struct settings *s, const char *uuid, struct err *e)
{
    pid_t pid = record_read("ppid");
    cleanup_close int parent = pid > 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;
    siginfo_t info = {.si_signo = s->force ? SIGKILL : SIGTERM, .si_code = SI_QUEUE};
    uint64_t ns = 0;

    if (s->timeout && stop_timeout_parse(s->timeout, &ns) < 0)
        return err_set(e, ERR_USAGE, "--timeout=%s", s->timeout);
    info.si_int = ns / NS_PER_MS > INT_MAX ? STOP_MS_NONE : (int)(ns / NS_PER_MS);
    if (parent < 0 || !is_running())
        return err_set(e, -ESRCH, "pod \"%s\" is not running", uuid);
    if (syscall(SYS_pidfd_send_signal, parent, info.si_signo, s->timeout ? &info : NULL, 0) < 0)
        return err_set(e, -errno, "signal pod \"%s\"", uuid);
    return 0;
}

/* It is enough that one of the apps meant still runs. */
static int signal_apps(const struct settings *s, const struct pod_manifest *m, struct err *e)
{
    pid_t pod = record_read("pid");
    bool all = !s->appname || !*s->appname;
    size_t reached = 0;

    for (size_t i = 0; i < m->napps; i++) {
        const char *name = m->apps[i].name;
        int r =
            all || strcmp(name, s->appname) == 0 ? signals_send(pod, name, (int)s->signal) : -ESRCH;
        if (r < 0 && r != -ESRCH)
            return err_set(e, r, "signal app \"%s\"", name);
        reached += r == 0;
    }
    if (reached)
        return 0;
    return all ? err_say(e, -ESRCH, "no app of the pod is running")
               : err_say(e, -ESRCH, "the pod has no running app \"%s\"", s->appname);
}

int engine_kill(const struct settings *s, const char *uuid, struct err *e)
{
    struct pod_manifest m;
    struct arena a;

    if (!is_running())
        return err_set(e, -ESRCH, "pod \"%s\" is not running", uuid);
    arena_init(&a, PLAN_MAX);
    int r = load_manifest(&a, &m, e);
    if (r == 0)
        r = signal_apps(s, &m, e);
    arena_deinit(&a);
    return r;
}
