/*
 * logs: what the apps of a pod printed, in the order of time.
 */
#include "rkt/cli/cmd_pod.h"

#include "base/clock.h"
#include "base/utf8.h"
#include "rkt/cli/args.h"
#include "rkt/cli/view.h"
#include "rkt/pod/log_reader.h"

#define POLL_NS (50 * NS_PER_MS)

struct logs {
    struct log_reader *reader;
    bool names;  /* Lines begin with the name of their app. */
    char **last; /* ring of the last `tail` lines while the past is read, else NULL */
    uint64_t tail, seen;
    bool tame; /* it goes to a terminal, which an app must not command */
};

static void take(struct logs *l, const struct log_line *line)
{
    char *text =
        xasprintf("%s%s%.*s%s", l->names ? line->app : "", l->names ? ": " : "", (int)line->text.n,
                  (const char *)line->text.p, line->partial ? "" : "\n");

    if (l->tame)
        utf8_tame(text, strlen(text), true);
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
    struct log_line line;

    while (log_reader_next(l->reader, &line))
        take(l, &line);
}

/* Until the pod has ended and all is read. */
static void follow(const struct rkt *r, struct logs *l)
{
    const struct timespec pause = {.tv_nsec = POLL_NS};
    bool runs = true;

    while (runs && fflush(stdout) == 0) {
        runs = log_reader_may_grow(l->reader, r);
        if (runs)
            nanosleep(&pause, NULL);
        read_all(l);
    }
}

static void note_logs_elsewhere(const struct pod *p, const struct pod_manifest *m, const char *app)
{
    for (size_t i = 0; i < m->napps; i++) {
        const char *path = log_path_elsewhere(p, &m->apps[i]);
        if (path && (!app || strcmp(app, m->apps[i].name) == 0))
            cli_note("app \"%s\" writes its log to %s", m->apps[i].name, path);
    }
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
    struct logs l = {.tail = f->tail, .tame = isatty(STDOUT_FILENO)};
    arena_init(&a, VIEW_MEMORY_MAX);
    rc = pod_read_manifest(p, &a, &m, e);
    if (rc == 0)
        rc = log_reader_open(p, &m, f->app, &l.reader, e);
    if (rc == 0) {
        note_logs_elsewhere(p, &m, f->app);
        l.names = !f->app && m.napps > 1;
        l.last = f->tail ? xcalloc(f->tail, sizeof(*l.last)) : NULL;
        read_all(&l);
        print_last(&l);
        if (f->follow)
            follow(r, &l);
    }
    log_reader_close(l.reader);
    arena_deinit(&a);
    return rc;
}
