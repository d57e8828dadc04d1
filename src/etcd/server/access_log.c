#include "etcd/server/access_log.h"

#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>
#include <uv.h>

#include "base/clock.h"
#include "base/log.h"

#define GATHER_MS     10 /* between two writes, so that the loop need not wake us for each line */
#define LOOK_NS       NS_PER_S /* without lines: how soon a file that was moved is let go */
#define PIPE_WAIT_MS  100      /* at a time, for a pipe's reader; at the end only once */
#define WARN_EVERY_NS (10 * NS_PER_S)
#define KEEP_BYTES    (256u * 1024) /* of a buffer, after a burst */

struct access_log {
    char *path;
    uv_thread_t thread;
    _Atomic uint64_t lost;
    _Atomic bool stop;

    uv_mutex_t lock; /* guards the next three; never held while the file is touched */
    uv_cond_t has_lines;
    struct buf waiting;
    bool sleeps;

    /* The thread's own. */
    int fd;
    bool torn;   /* the file ends within a line */
    int failure; /* of the last write */
    bool open_failed;
    uint64_t lost_told, warned_ns;
};

static int open_file(const char *path)
{
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0600);

    return fd < 0 ? -errno : fd;
}

/* --- in the thread --- */

/* While no new file can be made, lines go on to the old one. */
static void follow_path(struct access_log *l)
{
    struct stat named, ours;

    if (stat(l->path, &named) == 0 && fstat(l->fd, &ours) == 0 && named.st_ino == ours.st_ino &&
        named.st_dev == ours.st_dev)
        return;
    int fd = open_file(l->path);
    if (fd < 0 && !l->open_failed)
        log_warn("access", "the access log was moved and cannot be made anew; the old file goes on",
                 LOG_STR("path", l->path), LOG_STR("error", strerrordesc_np(-fd)));
    l->open_failed = fd < 0;
    if (fd < 0)
        return;
    close(l->fd);
    l->fd = fd;
    l->torn = false;
}

/* Returns what was not written. */
static struct slice write_some(struct access_log *l, struct slice text)
{
    while (text.n) {
        ssize_t n = write(l->fd, text.p, text.n);
        l->failure = n < 0 ? errno : 0;
        if (n > 0) {
            l->torn = text.p[n - 1] != '\n';
            text = slice_skip(text, (size_t)n);
        } else if (l->failure == EAGAIN) {
            if (poll(&(struct pollfd){l->fd, POLLOUT, 0}, 1, PIPE_WAIT_MS) == 0 && l->stop)
                break;
        } else if (l->failure != EINTR) {
            break;
        }
    }
    return text;
}

static void write_lines(struct access_log *l, struct slice lines)
{
    if (l->torn && lines.n)
        write_some(l, SLICE_LIT("\n"));
    if (!l->torn)
        lines = write_some(l, lines);
    uint64_t lost = 0;
    for (size_t i = 0; i < lines.n; i++)
        lost += lines.p[i] == '\n';
    l->lost += lost;
}

static void warn_of_losses(struct access_log *l, bool last)
{
    uint64_t lost = l->lost, now_ns = uv_hrtime();

    if (lost == l->lost_told || (!last && l->warned_ns && now_ns - l->warned_ns < WARN_EVERY_NS))
        return;
    log_warn("access", "lines of the access log were lost", LOG_U64("lines", lost - l->lost_told),
             LOG_STR("error", l->failure ? strerrordesc_np(l->failure) : "the file is too slow"));
    l->lost_told = lost;
    l->warned_ns = now_ns;
}

static void work(void *arg)
{
    struct access_log *l = arg;
    cleanup_buf struct buf lines = {.max = ACCESS_WAIT_MAX};

    for (bool last = false; !last;) {
        uv_mutex_lock(&l->lock);
        l->sleeps = !l->waiting.n && !l->stop;
        if (l->sleeps)
            (void)uv_cond_timedwait(&l->has_lines, &l->lock, LOOK_NS);
        l->sleeps = false;
        last = l->stop;
        struct buf empty = lines;
        lines = l->waiting;
        l->waiting = empty;
        uv_mutex_unlock(&l->lock);

        follow_path(l);
        write_lines(l, buf_slice(&lines));
        buf_shrink(&lines, MAX(4 * lines.n, (size_t)KEEP_BYTES));
        warn_of_losses(l, last);
        if (!l->stop)
            uv_sleep(GATHER_MS);
    }
}

/* --- on the loop --- */

static void log_free(struct access_log *l)
{
    close(l->fd);
    uv_mutex_destroy(&l->lock);
    uv_cond_destroy(&l->has_lines);
    buf_deinit(&l->waiting);
    free(l->path);
    free(l);
}

int access_log_open(const char *path, struct access_log **ret, struct err *e)
{
    int r = open_file(path);

    if (r < 0)
        return err_set(e, ERR_CONFIG, "--access-log: open '%s': %s", path, err_text(r));
    struct access_log *l = xcalloc(1, sizeof *l);
    l->fd = r;
    l->path = xstrdup(path);
    buf_init(&l->waiting, ACCESS_WAIT_MAX);
    uv_mutex_init(&l->lock);
    uv_cond_init(&l->has_lines);
    r = uv_thread_create(&l->thread, work, l);
    if (r < 0) {
        log_free(l);
        return err_set(e, ERR_CONFIG, "--access-log: start a thread: %s", err_text(r));
    }
    *ret = l;
    return 0;
}

void access_log_close(struct access_log *l)
{
    if (!l)
        return;
    uv_mutex_lock(&l->lock);
    l->stop = true;
    uv_cond_signal(&l->has_lines);
    uv_mutex_unlock(&l->lock);
    uv_thread_join(&l->thread);
    log_free(l);
}

void access_log_write(struct access_log *l, const struct access_entry *x, uint64_t wall_ns)
{
    uv_mutex_lock(&l->lock);
    if (access_entry_format(x, wall_ns, &l->waiting) < 0)
        l->lost++;
    if (l->sleeps)
        uv_cond_signal(&l->has_lines);
    l->sleeps = false;
    uv_mutex_unlock(&l->lock);
}

uint64_t access_log_lost(const struct access_log *l)
{
    return l->lost;
}
