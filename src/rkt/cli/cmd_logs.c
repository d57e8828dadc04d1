/*
 * logs: what the apps of a pod printed, in the order of time.
 *
 * The engine writes logs/APP with lines "TIME STREAM F TEXT" (P instead of F: the line goes on in
 * the next one), and turns the file to logs/APP.1 when it is large. Times are text that sorts.
 */
#include "rkt/cli/cmd_pod.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/utf8.h"
#include "rkt/cli/args.h"
#include "rkt/cli/view.h"
#include "rkt/appc/app_options.h"
#include "rkt/pod/mutable.h"

#define POLL_NS (50 * NS_PER_MS)

struct reader { /* of one app's log */
    const char *app;
    FILE *f;
    bool older; /* reads logs/APP.1, and logs/APP comes next */
    char *line; /* the next one, when has_line */
    size_t room;
    bool has_line;
};

struct logs {
    struct pod *pod;
    struct reader *readers;
    size_t n;
    char **last; /* ring of the last `tail` lines while the past is read, else NULL */
    uint64_t tail, seen;
    bool tame; /* it goes to a terminal, which an app must not command */
};

/* ---- reading -----------------------------------------------------------------------------------
 */

static void open_log(const struct logs *l, struct reader *r, bool older)
{
    cleanup_free char *path = xasprintf("logs/%s%s", r->app, older ? ".1" : "");
    int fd = openat(l->pod->fd, path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);

    if (r->f)
        fclose(r->f);
    r->f = fd < 0 ? NULL : fdopen(fd, "r");
    r->older = older;
}

/* Whether the log has been turned since this file was opened. */
static bool is_turned(const struct logs *l, const struct reader *r)
{
    cleanup_free char *path = xasprintf("logs/%s", r->app);
    struct stat now, ours;

    return fstatat(l->pod->fd, path, &now, 0) == 0 &&
           (!r->f || (fstat(fileno(r->f), &ours) == 0 && ours.st_ino != now.st_ino));
}

/* A whole line from where the file stands; a part of one is left there. */
static bool read_line(struct reader *r)
{
    if (!r->f)
        return false;
    clearerr(r->f);
    long at = ftell(r->f);
    ssize_t n = getline(&r->line, &r->room, r->f);
    if (n > 0 && r->line[n - 1] == '\n')
        return true;
    fseek(r->f, at, SEEK_SET);
    return false;
}

static bool next_line(const struct logs *l, struct reader *r)
{
    if (r->has_line || read_line(r))
        return r->has_line = true;
    if (!r->older && !is_turned(l, r))
        return false;
    if (!read_line(r)) /* what came between the end and the turn */
        open_log(l, r, false);
    return r->has_line = r->has_line || read_line(r);
}

/* The reader with the earliest line, or NULL when nothing is there now. */
static struct reader *earliest(struct logs *l)
{
    struct reader *first = NULL;

    for (size_t i = 0; i < l->n; i++) {
        struct reader *r = &l->readers[i];
        if (next_line(l, r) && (!first || strcmp(r->line, first->line) < 0))
            first = r;
    }
    return first;
}

/* ---- printing -----------------------------------------------------------------------------------
 */

/* The text without its time and stream; a line that goes on has no end. */
static char *shown(const struct logs *l, const struct reader *r)
{
    const char *text = r->line;
    bool part = false;

    for (int word = 0; word < 3; word++) {
        part = text[0] == 'P';
        text += strcspn(text, " ");
        text += *text != 0;
    }
    return xasprintf("%s%s%.*s%s", l->n > 1 ? r->app : "", l->n > 1 ? ": " : "",
                     (int)strcspn(text, "\n"), text, part ? "" : "\n");
}

static void take(struct logs *l, struct reader *r)
{
    char *text = shown(l, r);

    if (l->tame)
        utf8_tame(text, strlen(text), true);
    r->has_line = false;
    if (l->last) {
        char **place = &l->last[l->seen++ % l->tail];
        free(*place);
        *place = text;
        return;
    }
    fputs(text, stdout);
    free(text);
}

static void print_last(struct logs *l)
{
    for (uint64_t i = 0; l->last && i < l->tail; i++) {
        char *text = l->last[(l->seen + i) % l->tail];
        if (text)
            fputs(text, stdout);
        free(text);
    }
    free(l->last);
    l->last = NULL;
}

static void read_all(struct logs *l)
{
    struct reader *r;

    while ((r = earliest(l)))
        take(l, r);
}

/* Until the pod has ended and all is read. */
static void follow(const struct rkt *r, struct logs *l)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    bool runs = true;

    while (runs && fflush(stdout) == 0) {
        cleanup_pod struct pod *now = pod_open(r, PLACE_PREPARED, l->pod->uuid);
        runs = now && (now->state == POD_RUNNING || now->state == POD_PREPARED);
        if (runs)
            nanosleep(&pause, NULL);
        read_all(l);
    }
}

/* ---- the command -------------------------------------------------------------------------------
 */

static int open_readers(struct logs *l, const struct pod_manifest *m, const char *app,
                        struct err *e)
{
    l->readers = xcalloc(m->napps + 1, sizeof(*l->readers));
    for (size_t i = 0; i < m->napps; i++) {
        if (app && strcmp(app, m->apps[i].name) != 0)
            continue;
        const char *elsewhere = ac_pairs_get(&m->apps[i].annotations, AC_LOG_PATH);
        if (elsewhere && pod_is_mutable(l->pod) == 1)
            cli_note("app \"%s\" writes its log to %s", m->apps[i].name, elsewhere);
        l->readers[l->n].app = m->apps[i].name;
        open_log(l, &l->readers[l->n++], true);
    }
    if (l->n == 0 && app)
        return err_say(e, -ENOENT, "pod \"%s\" has no app \"%s\"", l->pod->uuid, app);
    return 0;
}

static void close_readers(struct logs *l)
{
    for (size_t i = 0; i < l->n; i++) {
        if (l->readers[i].f)
            fclose(l->readers[i].f);
        free(l->readers[i].line);
    }
    free(l->readers);
}

int logs_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct logs_flags *f = flags;
    cleanup_pod struct pod *p = NULL;
    struct pod_manifest m;
    struct arena a;
    int rc = pod_from_args(r, argc, argv, NULL, &p, e);

    if (rc < 0)
        return rc;
    struct logs l = {.pod = p, .tail = f->tail, .tame = isatty(STDOUT_FILENO)};
    arena_init(&a, VIEW_MEMORY_MAX);
    rc = pod_read_manifest(p, &a, &m, e);
    if (rc == 0)
        rc = open_readers(&l, &m, f->app, e);
    if (rc == 0) {
        l.last = f->tail ? xcalloc(f->tail, sizeof(*l.last)) : NULL;
        read_all(&l);
        print_last(&l);
        if (f->follow)
            follow(r, &l);
    }
    close_readers(&l);
    arena_deinit(&a);
    return rc;
}
