#include "confd/round.h"

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log.h"

#define OUTPUT_MAX ((size_t)256 << 20) /* of one template: no program reads larger settings */

void rounds_init(struct rounds *r, const struct conf *c, int wake_fd)
{
    *r = (struct rounds){.conf = c, .wake_fd = wake_fd, .retry_ns = UINT64_MAX};
}

static void drop(struct owed **at)
{
    struct owed *o = *at;

    *at = o->next;
    free(o->command);
    free(o->dest);
    free(o);
}

void rounds_deinit(struct rounds *r)
{
    while (r->owed)
        drop(&r->owed);
    /* Left by a signal. */
    for (size_t i = 0; i < r->nstaged; i++) {
        unlink(r->staged[i].path);
        free(r->staged[i].path);
    }
    free(r->staged);
}

/* At the end, so that commands run in the order of their files. */
static void owe(struct rounds *r, const struct resource *res)
{
    struct owed **at = &r->owed;

    for (; *at; at = &(*at)->next)
        if (strcmp((*at)->dest, res->dest) == 0 && strcmp((*at)->command, res->reload_cmd) == 0)
            return;
    *at = xcalloc(1, sizeof **at);
    (*at)->command = xstrdup(res->reload_cmd);
    (*at)->dest = xstrdup(res->dest);
}

static void add_staged(struct rounds *r, struct staged s)
{
    if (r->nstaged == r->staged_cap) {
        r->staged_cap = r->staged_cap ? 2 * r->staged_cap : 8;
        r->staged = xrealloc(r->staged, r->staged_cap * sizeof *r->staged);
    }
    r->staged[r->nstaged++] = s;
}

static void tell(struct resource *res, const struct err *e)
{
    res->failed = true;
    log_printf(LOG_ERROR, "%s", e->msg);
}

/* Gives all staged files their places. */
static void put_in_place(struct rounds *r)
{
    target_flush(r->staged, r->nstaged);
    for (size_t i = 0; i < r->nstaged; i++) {
        struct resource *res = r->staged[i].r;
        struct err e;
        if (target_replace(&r->staged[i], &e) < 0)
            tell(res, &e);
        else if (!r->conf->sync_only && *res->reload_cmd)
            owe(r, res);
        else
            log_printf(LOG_INFO, "Target config %s has been updated", res->dest);
    }
    r->nstaged = 0;
}

static int stage(struct rounds *r, struct resource *res, const struct source *s, struct err *e)
{
    cleanup_buf struct buf out = {.max = OUTPUT_MAX};
    struct staged staged;
    int failure = render(res, s, &out, e);

    /* What it checks may read the files before it. */
    if (failure == 0 && *res->check_cmd)
        put_in_place(r);
    if (failure == 0)
        failure = target_stage(res, r->conf, buf_slice(&out), r->wake_fd, &staged, e);
    if (failure == 0 && staged.path)
        add_staged(r, staged);
    return failure;
}

/* Everything that is due, up to the files. -EINTR, or 0: what fails is told and marked. */
static int make_files(struct rounds *r, struct resource *all, const struct source *s, struct err *e)
{
    for (struct resource *res = all; res; res = res->next) {
        if (!res->due)
            continue;
        res->due = res->failed = false;
        int failure = stage(r, res, s, e);
        if (failure == -EINTR)
            return failure;
        if (failure < 0)
            tell(res, e);
    }
    put_in_place(r);
    return 0;
}

/* What a command has ended with is true for all that want it. */
static void settle(struct rounds *r, const char *command, bool good)
{
    for (struct owed **at = &r->owed; *at;) {
        bool same = strcmp((*at)->command, command) == 0;
        (*at)->tried |= same;
        if (same && good) {
            log_printf(LOG_INFO, "Target config %s has been updated", (*at)->dest);
            drop(at);
        } else {
            at = &(*at)->next;
        }
    }
}

static const struct owed *next_untried(const struct rounds *r)
{
    const struct owed *o = r->owed;

    while (o && o->tried)
        o = o->next;
    return o;
}

/* Each command once, for all files that want it. *ret_bad: one has failed, and stays owed. */
static int reload(struct rounds *r, bool *ret_bad, struct err *e)
{
    const struct owed *next;

    for (struct owed *o = r->owed; o; o = o->next)
        o->tried = false;
    while ((next = next_untried(r))) {
        cleanup_free char *command = xstrdup(next->command);
        int failure = target_run(command, r->wake_fd, e);
        if (failure == -EINTR)
            return failure;
        if (failure < 0)
            log_printf(LOG_ERROR, "%s: %s", command, e->msg);
        *ret_bad |= failure < 0;
        settle(r, command, failure == 0);
    }
    return 0;
}

static void plan_retry(struct rounds *r, bool bad)
{
    static const struct backoff retry = {.first = RETRY_MIN_NS, .max = RETRY_MAX_NS, .factor = 2};

    r->pause_ns = bad ? backoff_next(&retry, r->pause_ns) : 0;
    r->retry_ns = bad ? clock_mono_ns(&clock_system) + r->pause_ns : UINT64_MAX;
}

int rounds_run(struct rounds *r, struct resource *all, const struct source *s, struct err *e)
{
    bool bad = false;
    int failure = make_files(r, all, s, e);

    if (failure == 0)
        failure = reload(r, &bad, e);
    if (failure < 0)
        return failure;
    for (const struct resource *res = all; res; res = res->next)
        bad |= res->failed;
    plan_retry(r, bad);
    return bad;
}

void rounds_retry(struct rounds *r, struct resource *all)
{
    if (clock_mono_ns(&clock_system) < r->retry_ns)
        return;
    for (struct resource *res = all; res; res = res->next)
        res->due |= res->failed;
}

uint64_t rounds_wait_ns(const struct rounds *r)
{
    uint64_t now = clock_mono_ns(&clock_system);

    if (r->retry_ns == UINT64_MAX)
        return UINT64_MAX;
    return r->retry_ns > now ? r->retry_ns - now : 0;
}
