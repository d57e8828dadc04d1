/*
 * gc: what has ended is first moved aside, and removed when it has lain there for a while.
 *
 * A pod that cannot be removed does not stop the others' removal. The exit status is then 254, so
 * that the unit shows the failure.
 */
#include "rkt/cli/cmd_pod.h"

#include <sys/stat.h>

#include "base/clock.h"
#include "base/duration.h"
#include "rkt/cli/delete.h"
#include "rkt/pod/mutable.h"

#define EMBRYO_NS (3600 * NS_PER_S) /* an embryo lives for microseconds */

struct collection {
    const struct rkt *r;
    const struct gc_flags *flags;
    uint64_t now_ns;
    size_t failures; /* The number of pods that could not be moved or removed. */
};

/* Since the last rename, which is what the folder's ctime tells. */
static uint64_t age_ns(const struct collection *c, const struct pod *p)
{
    struct stat st;

    if (fstat(p->fd, &st) < 0)
        return 0;
    uint64_t then = (uint64_t)st.st_ctim.tv_sec * NS_PER_S + (uint64_t)st.st_ctim.tv_nsec;
    return c->now_ns > then ? c->now_ns - then : 0;
}

/* ---- one pod of each place --------------------------------------------------------------------
 */

static void drop_embryo(struct collection *c, struct pod *p)
{
    if (age_ns(c, p) > EMBRYO_NS && pod_lock(p) == 0)
        rmdir(p->path);
}

static void discard(struct collection *c, struct pod *p, enum pod_state to, const char *what)
{
    int rc = pod_discard(c->r, p, to);

    if (rc == 0)
        cli_note("moving %s \"%s\" to garbage", what, p->uuid);
    else if (rc != -EBUSY && rc != -ENOENT) /* These mean that another command has the pod. */
        c->failures++;
}

static void mark_aborted(struct collection *c, struct pod *p)
{
    if (p->state == POD_ABORTED_PREPARE)
        discard(c, p, POD_GARBAGE, "failed prepare");
}

static void mark_exited(struct collection *c, struct pod *p)
{
    if (p->state == POD_EXITED && faccessat(p->fd, MUTABLE_CRI_FILE, F_OK, 0) < 0 &&
        errno == ENOENT)
        discard(c, p, POD_EXITED_GARBAGE, "pod");
}

static void mark_expired(struct collection *c, struct pod *p)
{
    if (p->state == POD_PREPARED && age_ns(c, p) > c->flags->expire_ns)
        discard(c, p, POD_GARBAGE, "expired prepared pod");
}

static void remove_garbage(struct collection *c, struct pod *p)
{
    if (pod_lock(p) < 0)
        return;
    printf("Garbage collecting pod \"%s\"\n", p->uuid);
    c->failures += pod_delete(c->r, p) < 0;
}

static void remove_exited(struct collection *c, struct pod *p)
{
    char text[DURATION_CHARS];

    if (age_ns(c, p) >= c->flags->grace_ns)
        remove_garbage(c, p);
    else
        cli_note("pod \"%s\" not removed: still within grace period (%s)", p->uuid,
                 duration_format_seconds((int64_t)(c->flags->grace_ns / NS_PER_S), text));
}

/* ---- all of them ------------------------------------------------------------------------------
 */

static int each(struct collection *c, enum pod_place place,
                void (*act)(struct collection *c, struct pod *p), struct err *e)
{
    cleanup_free struct pod_id *ids = NULL;
    size_t n = 0;
    int rc = pod_list(c->r, place, place, &ids, &n, e);

    for (size_t i = 0; i < n; i++) {
        cleanup_pod struct pod *p = NULL;
        struct err why = {0};
        const int opened = pod_open(c->r, place, ids[i].uuid, &p, &why);
        if (opened == 0) {
            act(c, p);
        } else if (opened != -ENOENT) {
            cli_note("%s", why.msg);
            c->failures++;
        }
    }
    return rc;
}

int gc_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    static const struct {
        enum pod_place place;
        void (*act)(struct collection *c, struct pod *p);
        bool only_marks;
    } steps[] = {
        {PLACE_RUN, mark_exited, true},         {PLACE_PREPARE, mark_aborted, true},
        {PLACE_PREPARED, mark_expired, false},  {PLACE_EXITED_GARBAGE, remove_exited, false},
        {PLACE_GARBAGE, remove_garbage, false}, {PLACE_EMBRYO, drop_embryo, false},
    };
    struct collection c = {.r = r, .flags = flags, .now_ns = clock_wall_ns(&clock_system)};
    int rc = 0;

    if (argc > 0)
        return err_say(e, ERR_USAGE, "gc takes no arguments; 'rkt rm' removes single pods");
    for (size_t i = 0; i < ARRAY_LEN(steps) && rc == 0; i++)
        if (steps[i].only_marks || !c.flags->mark_only)
            rc = each(&c, steps[i].place, steps[i].act, e);
    if (rc == 0 && c.failures)
        return err_say(e, -EIO, "failed to remove %zu pod(s); the next gc tries again", c.failures);
    return rc;
}
