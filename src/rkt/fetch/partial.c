#include "rkt/fetch/partial.h"

#include <sys/file.h>

#include "base/file.h"

#define VALIDATOR_MAX 1024

int partial_anonymous(const struct rkt *r)
{
    cleanup_free char *dir = xasprintf("%s/cas/tmp", r->dir);
    int fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    return fd < 0 ? -errno : fd;
}

/* The file of that name, ours and locked; -EAGAIN when it went away meanwhile. */
static int open_locked(const char *path)
{
    cleanup_close int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
    struct stat mine, there;

    if (fd < 0)
        return -errno;
    /* The folder is shared with the store's group. */
    if (fstat(fd, &mine) < 0 || !S_ISREG(mine.st_mode) || mine.st_uid != geteuid())
        return -EPERM;
    while (flock(fd, LOCK_EX) < 0) /* which nobody else can hold */
        if (errno != EINTR)
            return -errno;
    if (lstat(path, &there) < 0 || there.st_ino != mine.st_ino)
        return -EAGAIN;
    return there.st_nlink == 1 ? take_fd(&fd) : -EPERM;
}

static void read_validator(struct partial *p)
{
    cleanup_buf struct buf text;
    enum note_by by;
    struct stat st;

    buf_init(&text, VALIDATOR_MAX);
    if (fstat(p->fd, &st) < 0 || !st.st_size ||
        store_remote_get(p->f->store, p->note, &text, &by) < 0 || by == NOTE_OTHERS || !text.n ||
        memchr(text.p, '\n', text.n))
        return;
    p->have = (uint64_t)st.st_size;
    p->validator = xasprintf("%.*s", (int)text.n, (const char *)text.p);
}

int partial_open(struct fetcher *f, const char *url, struct partial *ret, struct err *e)
{
    char digest[DIGEST_TEXT_MAX];
    int fd;

    hash_once(HASH_SHA256, slice_str(url), digest);
    *ret = (struct partial){
        .f = f,
        .path = xasprintf("%s/cas/tmp/fetch-%u-%.32s", f->rkt->dir, geteuid(), digest + 7),
        .note = xasprintf("part of %s", url)};
    while ((fd = open_locked(ret->path)) == -EAGAIN)
        ;
    ret->fd = fd;
    if (fd < 0) {
        err_set(e, fd, "open '%s' for the download", ret->path);
        partial_close(ret, true);
        return fd;
    }
    read_validator(ret);
    return 0;
}

void partial_close(struct partial *p, bool keep)
{
    if (p->fd >= 0 && !(keep && p->validator))
        unlink(p->path);
    if (p->fd >= 0)
        close(p->fd);
    free(p->path);
    free(p->note);
    free(p->validator);
    *p = (struct partial){.fd = -1};
}

/* What makes sure that the rest is of the same file: a date or an ETag that is not weak. */
static int note_validator(struct partial *p, const struct http_download *t)
{
    const char *v = t->etag && strncmp(t->etag, "W/", 2) != 0 ? t->etag : t->modified;

    free(p->validator);
    p->validator = v && strlen(v) < VALIDATOR_MAX ? xstrdup(v) : NULL;
    return store_remote_put(p->f->store, p->note, slice_str(p->validator ? p->validator : ""));
}

int partial_write(struct http_download *t, uint64_t offset, const void *p, size_t n, struct err *e)
{
    struct partial *part = t->ctx;
    int r = 0;

    if (offset == 0) {
        r = ftruncate(part->fd, 0) < 0 ? -errno : note_validator(part, t);
        t->if_range = part->validator;
    }
    while (r == 0 && n) {
        ssize_t written = pwrite(part->fd, p, n, (off_t)offset);
        if (written < 0 && errno != EINTR)
            r = -errno;
        else if (written > 0) {
            p = (const char *)p + written;
            offset += (uint64_t)written;
            n -= (size_t)written;
        }
    }
    return r < 0 ? err_set(e, r, "write the download") : 0;
}
