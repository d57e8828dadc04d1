#include "rkt/engine/output.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/clock.h"
#include "base/file.h"
#include "base/rfc3339.h"
#include "base/utf8.h"

#define BATCH_MAX (4 * OUTPUT_LINE_MAX) /* lines written at once; empty ones grow most */
#define PATH_LEN  512

void stream_init(struct stream *s, struct output *o, const char *name)
{
    *s = (struct stream){.output = o, .name = name};
    buf_init(&s->part, OUTPUT_LINE_MAX);
}

void stream_deinit(struct stream *s)
{
    buf_deinit(&s->part);
}

int output_log_line(struct buf *out, uint64_t wall_ns, const char *stream, bool whole,
                    struct slice text)
{
    char when[RFC3339_CHARS];

    rfc3339_write_fixed(wall_ns, 9, when);
    int r = buf_printf(out, "%s %s %c ", when, stream, whole ? 'F' : 'P');
    if (r == 0)
        r = buf_append_slice(out, text);
    return r < 0 ? r : buf_append_byte(out, '\n');
}

int output_console_line(struct buf *out, uint64_t boot_ns, const char *app, int32_t pid,
                        struct slice text)
{
    int r = buf_printf(out, "[%5llu.%06u] %s[%d]: ", boot_ns / NS_PER_S,
                       (unsigned)(boot_ns % NS_PER_S / NS_PER_US), app, pid);

    if (r == 0)
        r = buf_append_slice(out, text);
    return r < 0 ? r : buf_append_byte(out, '\n');
}

static void open_log(struct output *o)
{
    char path[PATH_LEN];
    struct stat st;

    if (mkdirat(o->dirfd, "logs", 0750) < 0 && errno != EEXIST)
        return;
    snprintf(path, sizeof(path), "logs/%s", o->app);
    o->log = openat(o->dirfd, path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0640);
    o->log_size = o->log >= 0 && fstat(o->log, &st) == 0 ? (uint64_t)st.st_size : 0;
}

int output_reopen(struct output *o, struct err *e)
{
    if (!o->path)
        return 0;
    /* A FIFO that nobody reads would hold up the app's monitor for ever. */
    const int fd =
        open(o->path, O_WRONLY | O_CREAT | O_APPEND | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0640);
    if (fd < 0)
        return err_set(e, -errno, "open the log \"%s\"", o->path);
    if (o->log >= 0)
        close(o->log);
    o->log = fd;
    return 0;
}

static void turn_log(struct output *o)
{
    char path[PATH_LEN], older[PATH_LEN];

    snprintf(path, sizeof(path), "logs/%s", o->app);
    snprintf(older, sizeof(older), "logs/%s.1", o->app);
    (void)renameat(o->dirfd, path, o->dirfd, older);
    close(take_fd(&o->log));
}

static void write_log(struct output *o, struct slice lines)
{
    if (o->log >= 0 && !o->path && o->log_size + lines.n > OUTPUT_LOG_MAX)
        turn_log(o);
    if (o->log < 0)
        open_log(o);
    if (o->log >= 0 && file_write_fd(o->log, lines) == 0)
        o->log_size += lines.n;
}

struct batch { /* lines made and not yet written */
    struct buf log, console;
};

static void flush(struct output *o, struct batch *b)
{
    if (b->log.n)
        write_log(o, buf_slice(&b->log));
    if (b->console.n && o->console >= 0)
        (void)file_write_fd(o->console, buf_slice(&b->console));
    buf_clear(&b->log);
    buf_clear(&b->console);
}

static void add_line(struct stream *s, struct batch *b, struct slice text, bool whole)
{
    struct output *o = s->output;
    struct timespec t;

    clock_gettime(CLOCK_BOOTTIME, &t);
    uint64_t boot_ns = (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
    if (b->log.n + b->console.n + 2 * text.n > BATCH_MAX)
        flush(o, b);
    (void)output_log_line(&b->log, clock_wall_ns(&clock_system), s->name, whole, text);
    size_t at = b->console.n;
    (void)output_console_line(&b->console, boot_ns, o->app, o->pid, text);
    if (o->tame)
        utf8_tame(b->console.p + at, b->console.n - at, true);
}

/* The text up to the line's end, or as much as a line may have. */
static void take_part(struct stream *s, struct batch *b, struct slice *bytes)
{
    const uint8_t *end = memchr(bytes->p, '\n', bytes->n);
    size_t n = end ? (size_t)(end - bytes->p) : bytes->n;
    size_t room = OUTPUT_LINE_MAX - s->part.n;
    bool whole = end && n <= room;

    n = MIN(n, room);
    (void)buf_append(&s->part, bytes->p, n);
    *bytes = slice_skip(*bytes, n + (whole ? 1 : 0));
    if (!whole && s->part.n < OUTPUT_LINE_MAX)
        return;
    /* Kubernetes' runtimes drop the carriage return that a terminal adds. */
    if (whole && s->output->path && s->part.n && s->part.p[s->part.n - 1] == '\r')
        s->part.n--;
    add_line(s, b, buf_slice(&s->part), whole);
    buf_clear(&s->part);
}

static void batch_init(struct batch *b)
{
    buf_init(&b->log, 2 * BATCH_MAX);
    buf_init(&b->console, 2 * BATCH_MAX);
}

static void batch_end(struct stream *s, struct batch *b)
{
    flush(s->output, b);
    buf_deinit(&b->log);
    buf_deinit(&b->console);
}

void stream_write(struct stream *s, struct slice bytes)
{
    struct batch b;

    batch_init(&b);
    while (bytes.n)
        take_part(s, &b, &bytes);
    batch_end(s, &b);
}

void stream_end(struct stream *s)
{
    struct batch b;

    if (s->part.n == 0)
        return;
    batch_init(&b);
    add_line(s, &b, buf_slice(&s->part), !s->output->path);
    buf_clear(&s->part);
    batch_end(s, &b);
}
