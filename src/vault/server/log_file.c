#include "vault/server/log_file.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"

#define MODE    0640 /* for those who collect logs; there are no secrets in them */
#define RETRY_S 3600 /* after a file could not be put away: a warning an hour is enough */

struct log_file {
    struct log_file_conf conf;
    char *path; /* up to the extension */
    char *ext;  /* ".log" */
    int fd;     /* stays the same number: the log writes there from any thread */
    uint64_t opened_ns;
    uint64_t wait_until_ns; /* after a failure */
};

/* "/var/log/vault" and ".log". */
static void split(struct log_file *f, const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash ? slash + 1 : path;
    const char *dot = strrchr(name, '.');

    if (!*name) {
        f->path = xasprintf("%svault", path);
        f->ext = xstrdup(".log");
    } else {
        f->path = xasprintf("%.*s", dot ? (int)(dot - path) : (int)strlen(path), path);
        f->ext = xstrdup(dot ? dot : ".log");
    }
}

static int open_path(const struct log_file *f)
{
    cleanup_free char *path = xasprintf("%s%s", f->path, f->ext);
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, MODE);

    return fd < 0 ? -errno : fd;
}

int log_file_open(const struct log_file_conf *c, uint64_t now_ns, struct log_file **ret,
                  struct err *e)
{
    struct log_file *f = xcalloc(1, sizeof *f);

    f->conf = *c;
    f->opened_ns = now_ns;
    split(f, c->path);
    f->fd = open_path(f);
    if (f->fd < 0) {
        int r = err_set(e, f->fd, "open log_file '%s%s'", f->path, f->ext);
        log_file_close(f);
        return r;
    }
    log_also(f->fd);
    *ret = f;
    return 0;
}

void log_file_reopen(struct log_file *f)
{
    cleanup_close int fd = f ? open_path(f) : -1;

    if (fd >= 0)
        (void)dup3(fd, f->fd, O_CLOEXEC);
    else if (f)
        log_warn("core", "log_file not opened again, the old one stays",
                 LOG_STR("error", strerror(-fd)));
}

/*
 * Old files.
 */

/* The time in the name of an old file, or 0: another file. */
static uint64_t time_of(const char *name, const char *base, const char *ext)
{
    size_t n = strlen(base);
    uint64_t t = 0;

    if (strncmp(name, base, n) != 0 || name[n] != '-')
        return 0;
    const char *s = name + n + 1;
    for (; *s >= '0' && *s <= '9' && t < UINT64_MAX / 10 - 9; s++)
        t = t * 10 + (uint64_t)(*s - '0');
    return strcmp(s, ext) == 0 ? t : 0;
}

/* Removes the oldest one if there are more than keep. Whether there may be others. */
static bool remove_oldest(const struct log_file *f, int64_t keep)
{
    const char *slash = strrchr(f->path, '/');
    cleanup_free char *dir =
        slash ? xasprintf("%.*s", (int)(slash - f->path) + 1, f->path) : xstrdup("./");
    const char *base = slash ? slash + 1 : f->path;
    uint64_t oldest = UINT64_MAX;
    int64_t n = 0;
    DIR *d = opendir(dir);

    for (struct dirent *i = d ? readdir(d) : NULL; i; i = readdir(d)) {
        uint64_t t = time_of(i->d_name, base, f->ext);
        n += t != 0;
        oldest = t ? MIN(oldest, t) : oldest;
    }
    if (d)
        closedir(d);
    cleanup_free char *path = xasprintf("%s-%" PRIu64 "%s", f->path, oldest, f->ext);
    return n > keep && unlink(path) == 0;
}

static bool is_due(const struct log_file *f, uint64_t now_ns)
{
    struct stat st;

    if (now_ns < f->wait_until_ns || fstat(f->fd, &st) < 0 || !st.st_size)
        return false;
    return (f->conf.bytes && st.st_size >= f->conf.bytes) ||
           now_ns > f->opened_ns + (uint64_t)f->conf.age_s * NS_PER_S;
}

void log_file_turn(struct log_file *f, uint64_t now_ns)
{
    if (!is_due(f, now_ns))
        return;
    cleanup_free char *now = xasprintf("%s%s", f->path, f->ext);
    cleanup_free char *old = xasprintf("%s-%" PRIu64 "%s", f->path, now_ns, f->ext);
    if (rename(now, old) == 0) {
        f->opened_ns = now_ns;
    } else {
        f->wait_until_ns = now_ns + RETRY_S * NS_PER_S;
        log_warn("core", "log_file not renamed", LOG_STR("error", strerror(errno)));
    }
    log_file_reopen(f);
    while (f->conf.files && remove_oldest(f, MAX(f->conf.files, (int64_t)0)))
        ;
}

void log_file_close(struct log_file *f)
{
    if (!f)
        return;
    log_also(-1);
    if (f->fd >= 0)
        close(f->fd);
    free(f->path);
    free(f->ext);
    free(f);
}
