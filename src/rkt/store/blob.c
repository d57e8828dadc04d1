#include "base/file.h"
#include "rkt/store/internal.h"
#include "rkt/store/lock.h"

#define PIECE (256 << 10)

struct blob_writer {
    struct store *s;
    int fd; /* of tmp, locked */
    char tmp[BLOB_PATH_MAX];
    char want[DIGEST_TEXT_MAX]; /* or "" */
    struct hash hash;
    uint64_t bytes;
};

bool image_key_valid(const char *key)
{
    return hash_kind_of(key) == HASH_KEY;
}

int blob_path(const char *digest, char out[static BLOB_PATH_MAX])
{
    if (image_key_valid(digest))
        snprintf(out, BLOB_PATH_MAX, "blob/sha512/%.2s/%s", digest + DIGEST_HEX_AT, digest);
    else if (digest_valid(slice_str(digest)))
        snprintf(out, BLOB_PATH_MAX, "blob/%.6s/%.2s/%s", digest, digest + DIGEST_HEX_AT,
                 digest + DIGEST_HEX_AT);
    else
        return -EINVAL;
    return 0;
}

bool blob_exists(struct store *s, const char *digest)
{
    char path[BLOB_PATH_MAX];

    return blob_path(digest, path) == 0 && faccessat(s->cas, path, F_OK, 0) == 0;
}

int blob_open(struct store *s, const char *digest)
{
    char path[BLOB_PATH_MAX];

    if (blob_path(digest, path) < 0)
        return -EINVAL;
    return shared_open(s->cas, path);
}

static bool is_same_file(int fd, int dirfd, const char *path)
{
    struct stat a, b;

    return fstat(fd, &a) == 0 && fstatat(dirfd, path, &b, AT_SYMLINK_NOFOLLOW) == 0 &&
           a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

/* Opens and locks the file that is being written. Who had it locked before us may have moved it to
 * its place or thrown it away: -EAGAIN then. */
static int open_locked(struct store *s, const char *tmp, bool wait, struct err *e)
{
    cleanup_free char *path = xasprintf("%s/cas/%s", s->dir, tmp);
    cleanup_close int fd = shared_file(s->cas, tmp, O_RDWR);

    if (fd < 0)
        return err_set(e, fd, "make a file in the store");
    if (!wait && flock(fd, LOCK_EX | LOCK_NB) < 0)
        return errno == EWOULDBLOCK ? -EBUSY : err_set(e, -errno, "lock '%s'", path);
    int r = wait ? lock_wait(fd, LOCK_EX, path, LOCK_PATIENCE_MS, e) : 0;
    if (r < 0)
        return r;
    return is_same_file(fd, s->cas, tmp) ? take_fd(&fd) : -EAGAIN;
}

static struct blob_writer *writer_new(struct store *s, enum hash_kind kind)
{
    struct blob_writer *w = xcalloc(1, sizeof(*w));

    w->s = s;
    w->fd = -1;
    hash_init(&w->hash, kind);
    __atomic_add_fetch(&s->writers, 1, __ATOMIC_RELAXED);
    return w;
}

static void writer_free(struct blob_writer *w)
{
    __atomic_sub_fetch(&w->s->writers, 1, __ATOMIC_RELAXED);
    hash_deinit(&w->hash);
    if (w->fd >= 0)
        close(w->fd);
    free(w);
}

void blob_touch(struct blob_writer *w)
{
    (void)futimens(w->fd, NULL); /* at worst somebody loses patience */
}

/* Hashes what an earlier download left; the file then stands at its end. */
static int read_left(struct blob_writer *w)
{
    cleanup_free uint8_t *p = xmalloc(PIECE);
    ssize_t n;

    while ((n = read(w->fd, p, PIECE)) > 0 || (n < 0 && errno == EINTR)) {
        if (n < 0)
            continue;
        hash_add(&w->hash, p, (size_t)n);
        w->bytes += (uint64_t)n;
        blob_touch(w);
    }
    return n < 0 ? -errno : 0;
}

int blob_restart(struct blob_writer *w, struct err *e)
{
    enum hash_kind kind = w->hash.kind;

    hash_deinit(&w->hash);
    hash_init(&w->hash, kind);
    w->bytes = 0;
    if (ftruncate(w->fd, 0) < 0 || lseek(w->fd, 0, SEEK_SET) < 0)
        return err_set(e, -errno, "begin a download again");
    return 0;
}

int blob_new(struct store *s, enum hash_kind kind, struct blob_writer **ret, struct err *e)
{
    static unsigned count;
    struct blob_writer *w = writer_new(s, kind);

    snprintf(w->tmp, sizeof(w->tmp), "tmp/new-%d-%u", (int)getpid(),
             __atomic_add_fetch(&count, 1, __ATOMIC_RELAXED));
    w->fd = open_locked(s, w->tmp, false, e);
    if (w->fd < 0) {
        int r = w->fd;
        writer_free(w);
        return r == -EBUSY ? err_set(e, r, "make a file in the store") : r;
    }
    int r = blob_restart(w, e); /* of a process with our number that crashed */
    if (r < 0)
        blob_abort(w, false);
    else
        *ret = w;
    return r;
}

/* Takes the place in which this blob is written: 0; 1 when it is there already. */
static int take_place(struct blob_writer *w, bool wait, struct err *e)
{
    do {
        if (blob_exists(w->s, w->want))
            return 1;
        w->fd = open_locked(w->s, w->tmp, wait, e);
    } while (w->fd == -EAGAIN);
    if (w->fd < 0)
        return w->fd;
    if (!blob_exists(w->s, w->want))
        return 0;
    unlinkat(w->s->cas, w->tmp, 0); /* done between the two looks: ours is an empty new one */
    return 1;
}

int blob_begin(struct store *s, const char *digest, struct blob_writer **ret, uint64_t *ret_have,
               struct err *e)
{
    if (!digest)
        return blob_new(s, HASH_SHA256, ret, e);
    if (!digest_valid(slice_str(digest)))
        return err_say(e, -EINVAL, "'%.100s' is no digest of the form sha256:HEX or sha512:HEX",
                       digest);
    bool alone = __atomic_load_n(&s->writers, __ATOMIC_RELAXED) == 0;
    struct blob_writer *w = writer_new(s, hash_kind_of(digest));
    snprintf(w->want, sizeof(w->want), "%s", digest);
    snprintf(w->tmp, sizeof(w->tmp), "tmp/%.6s-%s", digest, digest + DIGEST_HEX_AT);
    int r = take_place(w, alone, e);
    if (r != 0) {
        writer_free(w);
        return r;
    }
    r = ret_have ? read_left(w) : blob_restart(w, e);
    if (r < 0) {
        blob_abort(w, false);
        return err_set(e, r, "read what is left of a download");
    }
    if (ret_have)
        *ret_have = w->bytes;
    *ret = w;
    return 0;
}

int blob_write(struct blob_writer *w, const void *p, size_t n, struct err *e)
{
    w->bytes += n;
    if (w->bytes > BLOB_BYTES_MAX)
        return err_say(e, -EFBIG, "an image file may have %llu GiB at most", BLOB_BYTES_MAX >> 30);
    int r = file_write_fd(w->fd, slice_of(p, n));
    if (r < 0)
        return err_set(e, r, "write to the store");
    hash_add(&w->hash, p, n);
    return 0;
}

/* Makes the file last and gives it its name. Another member of the group may have made the folder,
 * or a link in its place. */
static int move_in(struct blob_writer *w, const char *digest)
{
    char path[BLOB_PATH_MAX];
    int r = blob_path(digest, path);

    assert(r == 0);
    char *name = strrchr(path, '/');
    *name++ = 0;
    if (fsync(w->fd) < 0)
        return -errno;
    r = shared_dir(w->s->cas, path, ROOM_MODE);
    if (r < 0)
        return r;
    cleanup_close int dir =
        openat(w->s->cas, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    return dir < 0 || renameat(w->s->cas, w->tmp, dir, name) < 0 || fsync(dir) < 0 ? -errno : 0;
}

int blob_commit(struct blob_writer *w, char *ret_digest, struct err *e)
{
    char digest[DIGEST_TEXT_MAX];

    hash_text(&w->hash, digest);
    if (*w->want && strcmp(w->want, digest) != 0) {
        int r = err_say(e, -EBADMSG, "the digest is %s, and not %s as expected", digest, w->want);
        blob_abort(w, false);
        return r;
    }
    int r = move_in(w, digest);
    if (r < 0) {
        blob_abort(w, true);
        return err_set(e, r, "keep %s in the store", digest);
    }
    if (ret_digest)
        memcpy(ret_digest, digest, sizeof(digest));
    writer_free(w);
    return 0;
}

void blob_abort(struct blob_writer *w, bool keep)
{
    if (!w)
        return;
    if (!keep || !*w->want)
        unlinkat(w->s->cas, w->tmp, 0);
    writer_free(w);
}
