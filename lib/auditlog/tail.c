#include "auditlog/tail.h"

#include <libgen.h>

#include "base/clock.h"
#include "base/file.h"

/* So many bytes at the end of the log are read, to find the last entry and any torn lines after
 * it. */
#define TAIL_MAX ((off_t)2 * RUNLOG_LINE_MAX)
/* The wait for the log's lock. A node's 110 pods may start at once, and the TPM takes 0.2 s for
 * each. */
#define LOCK_WAIT_MS 30000

/* Only root may open the file, since whoever can open it can keep its lock. */
static int open_file(const char *path)
{
    const int flags = O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC;
    int fd = open(path, flags, 0600);

    if (fd < 0 && errno == ENOENT) {
        cleanup_free char *copy = xstrdup(path);
        const char *directory = dirname(copy);
        const int r =
            file_make_dirs(AT_FDCWD, directory, 0755) ?: file_sync_parent(AT_FDCWD, directory);
        if (r < 0)
            return r;
        fd = open(path, flags, 0600);
    }
    return fd < 0 ? -errno : fd;
}

/* Finds the last entry in a text that is empty or ends with a newline. Returns as
 * runlog_entry_parse does. */
static int find_last(struct runlog_tail *t, struct slice text)
{
    int r = ERR_MALFORMED;
    struct runlog_entry entry;
    size_t at = text.n;
    struct arena a;

    arena_init(&a, RUNLOG_ARENA_MAX);
    for (; r == ERR_MALFORMED && at > 0; t->lines++) {
        const uint8_t *newline = memrchr(text.p, '\n', at - 1);
        const size_t end = at;

        at = newline ? (size_t)(newline + 1 - text.p) : 0;
        r = runlog_entry_parse(&a, slice_of(text.p + at, end - at), &entry);
    }
    arena_deinit(&a);
    if (r == 0) {
        t->last = entry;
        t->lines += entry.line - 1;
    }
    sha256(slice_skip(text, at), t->head);
    return r;
}

static int read_tail(struct runlog_tail *t, struct err *e)
{
    cleanup_buf struct buf text = {.max = 2 * TAIL_MAX};
    struct stat st;

    if (fstat(t->fd, &st) < 0)
        return err_set(e, -errno, "look at %s", t->path);
    if (!S_ISREG(st.st_mode))
        return err_say(e, ERR_CONFIG, "%s is not a regular file", t->path);
    const off_t from = MAX(st.st_size - TAIL_MAX, 0);
    int r = lseek(t->fd, from, SEEK_SET) < 0 ? -errno : file_read_fd(t->fd, &text);
    if (r == 0 && text.n && text.p[text.n - 1] != '\n')
        r = file_write_fd(t->fd, SLICE_LIT("\n")) ?: buf_append_byte(&text, '\n');
    r = r ?: find_last(t, buf_slice(&text));
    if (r == ERR_MALFORMED && from > 0)
        return err_say(e, r, "%s has no entry near its end; rename it to begin a new log", t->path);
    if (r == ERR_MALFORMED)
        r = file_sync_parent(AT_FDCWD, t->path);
    return r < 0 ? err_set(e, r, "continue %s", t->path) : 0;
}

static int open_and_lock(struct runlog_tail *t, const char *path)
{
    *t = (struct runlog_tail){open_file(path), path};
    return t->fd < 0 ? t->fd : file_lock(t->fd, LOCK_WAIT_MS);
}

static bool was_renamed(const struct runlog_tail *t)
{
    struct stat opened, named;

    if (lstat(t->path, &named) < 0)
        return errno == ENOENT;
    return fstat(t->fd, &opened) == 0 && opened.st_ino != named.st_ino;
}

int runlog_tail_open(struct runlog_tail *t, const char *path, struct err *e)
{
    int r = open_and_lock(t, path);

    /* Whoever had the lock may have begun a new log, and nobody reads the old one any more. */
    if (r == 0 && was_renamed(t)) {
        runlog_tail_close(t);
        r = open_and_lock(t, path);
    }
    if (r == -EWOULDBLOCK)
        return err_say(e, ERR_IN_USE, "%s has been locked for %d s; lslocks shows by which process",
                       path, LOCK_WAIT_MS / 1000);
    return r < 0 ? err_set(e, r, "open %s", path) : read_tail(t, e);
}

void runlog_tail_close(struct runlog_tail *t)
{
    cleanup_close_p(&t->fd);
}

void runlog_tail_link(const struct runlog_tail *t, struct runlog_entry *entry)
{
    entry->line = t->lines + 1;
    entry->time_ns = clock_wall_ns(&clock_system);
    entry->counter = t->last.counter;
    memcpy(entry->prev, t->head, sizeof t->head);
}

int runlog_tail_append(struct runlog_tail *t, const struct runlog_entry *entry, struct err *e)
{
    cleanup_buf struct buf line = {.max = RUNLOG_LINE_MAX};

    assert(entry->line == t->lines + 1);
    const int r = runlog_entry_write(entry, &line) ?: file_write_fd(t->fd, buf_slice(&line));
    if (r < 0 || fdatasync(t->fd) < 0)
        return err_set(e, r ?: -errno, "write %s", t->path);
    t->last = *entry;
    t->lines++;
    sha256(buf_slice(&line), t->head);
    return 0;
}
