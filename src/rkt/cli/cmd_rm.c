/*
 * stop, kill and rm: pods one by one.
 */
#include "rkt/cli/cmd_pod.h"

#include <fcntl.h>

#include "rkt/appc/stopping.h"
#include "rkt/cli/args.h"
#include "rkt/cli/delete.h"
#include "rkt/cli/engine_call.h"

/* ---- stop -------------------------------------------------------------------------------------
 */

/* A pod that has just been moved to run/ has nobody to tell yet. */
static void wait_for_engine(const struct pod *p)
{
    const struct timespec pause = {.tv_nsec = 10 * 1000000};

    for (int i = 0; i < 100 && faccessat(p->fd, "ppid", F_OK, 0) < 0; i++)
        nanosleep(&pause, NULL);
}

static bool may_still_run(const struct rkt *r, const struct pod *p)
{
    cleanup_pod struct pod *now = NULL;
    const int rc = pod_open(r, PLACE_RUN, p->uuid, &now, NULL);

    return now ? now->state == POD_RUNNING : rc != -ENOENT;
}

static int stop(const struct rkt *r, const struct pod *p, const struct stop_flags *f, struct err *e)
{
    cleanup_engine struct engine g = {0};
    cleanup_free char *timeout = f->timeout ? xasprintf("--timeout=%s", f->timeout) : NULL;
    const char *argv[5] = {"rkt-stage1", "stop"};
    int n = 2;

    if (geteuid() != 0)
        return err_say(e, -EPERM, "only root can stop a pod: run it as root, or with sudo");
    if (f->force || timeout)
        argv[n++] = f->force ? "--force" : timeout;
    argv[n] = p->uuid;
    int rc = engine_find(r, p, &g, e);
    return rc < 0 ? rc : engine_call(&g, p, argv, e);
}

static int stop_one(const struct rkt *r, struct pod *p, void *ctx)
{
    struct err e = {0};

    if (p->state == POD_EXITED || p->state == POD_EXITED_GARBAGE) {
        cli_note("pod \"%s\" is already stopped", p->uuid);
        return 0;
    }
    if (p->state != POD_RUNNING) {
        cli_note("pod \"%s\" is not running", p->uuid);
        return -EINVAL;
    }
    wait_for_engine(p);
    int rc = stop(r, p, ctx, &e);
    if (rc < 0 && !may_still_run(r, p)) /* it has ended by itself meanwhile */
        rc = 0;
    if (rc < 0)
        cli_note("error stopping \"%s\": %s", p->uuid, e.msg);
    else
        printf("\"%s\"\n", p->uuid);
    return rc;
}

int stop_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct stop_flags *f = flags;

    if (f->timeout && f->force)
        return err_say(e, ERR_CONFIG, "--force and --timeout exclude each other");
    if (f->timeout && stop_timeout_parse(f->timeout, &(uint64_t){0}) < 0)
        return err_say(e, ERR_CONFIG,
                       "--timeout: expected seconds or a duration such as 2m, found \"%.32s\"",
                       f->timeout);
    int failures = pods_each (r, argc, argv, f->uuid_file, stop_one, f);
    if (failures > 0)
        return err_say(e, -EIO, "failed to stop %d pod(s)", failures);
    return failures;
}

/* ---- kill ---- */

static int kill_one(const struct rkt *r, struct pod *p, void *ctx)
{
    const struct kill_flags *f = ctx;
    cleanup_engine struct engine g = {0};
    cleanup_free char *signal = xasprintf("--signal=%d", stop_signal_parse(f->signal));
    cleanup_free char *app = xasprintf("--appname=%s", f->app ? f->app : "");
    const char *argv[] = {"rkt-stage1", "kill", signal, app, p->uuid, NULL};
    struct err e = {0};

    if (p->state != POD_RUNNING) {
        cli_note("pod \"%s\" is not running", p->uuid);
        return -EINVAL;
    }
    int rc = engine_find(r, p, &g, &e);
    if (rc == 0)
        rc = engine_call(&g, p, argv, &e);
    if (rc < 0)
        cli_note("error signalling \"%s\": %s", p->uuid, e.msg);
    else
        printf("\"%s\"\n", p->uuid);
    return rc;
}

int kill_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    struct kill_flags *f = flags;

    if (!stop_signal_parse(f->signal))
        return err_say(e, ERR_CONFIG,
                       "--signal: expected a signal such as HUP or 1, found \"%.32s\"", f->signal);
    int failures = pods_each (r, argc, argv, f->uuid_file, kill_one, f);
    return failures > 0 ? err_say(e, -EIO, "failed to signal %d pod(s)", failures) : failures;
}

/* ---- rm ---------------------------------------------------------------------------------------
 */

static int rm_one(const struct rkt *r, struct pod *p, void *ctx)
{
    static const char *const refused[] = {
        [POD_EMBRYO] = "being prepared",
        [POD_PREPARING] = "being prepared",
        [POD_RUNNING] = "running",
        [POD_DELETING] = "being deleted",
        [POD_EXITED_DELETING] = "being deleted",
        [POD_GARBAGE] = NULL,
    };

    if (refused[p->state]) {
        cli_note("pod \"%s\" is currently %s", p->uuid, refused[p->state]);
        return -EBUSY;
    }
    if (p->state == POD_ABORTED_PREPARE)
        cli_note("moving failed prepare \"%s\" to garbage", p->uuid);
    if (p->state == POD_PREPARED)
        cli_note("moving expired prepared pod \"%s\" to garbage", p->uuid);
    int rc = pod_take_for_removal(r, p);
    if (rc < 0) {
        cli_note("unable to acquire exclusive lock: %s", strerror(-rc));
        return rc;
    }
    rc = pod_delete(r, p);
    if (rc == 0)
        printf("\"%s\"\n", p->uuid);
    return rc;
}

int rm_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct rm_flags *f = flags;
    int failures = pods_each (r, argc, argv, f->uuid_file, rm_one, NULL);

    if (failures > 0)
        return err_say(e, -EIO, "failed to remove one or more pods");
    return failures;
}
