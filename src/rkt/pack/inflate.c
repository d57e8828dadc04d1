#include "rkt/pack/inflate.h"

#include <pthread.h>

#include "rkt/pack/libarchive.h"

#define PIECES 8
#define PIECE  (256 << 10)

/* A ring: the thread fills pieces[filled % PIECES], the caller uses pieces[used % PIECES]. */
struct inflate {
    struct source from;
    struct archive *archive;
    pthread_t thread;
    pthread_mutex_t lock; /* of what follows */
    pthread_cond_t moved;
    unsigned filled, used;
    bool stop;       /* the caller wants no more */
    bool ended;      /* the thread has filled its last */
    ssize_t failure; /* why it ended early, or 0 */
    bool lent;       /* the caller looks at pieces[used] */
    char error[256];
    size_t n[PIECES];
    uint8_t pieces[PIECES][PIECE];
};

bool inflate_needed(struct slice begin)
{
    static const struct slice magics[] = {
        {(const uint8_t *)"\x1f\x8b", 2},         /* gzip */
        {(const uint8_t *)"BZh", 3},              /* bzip2 */
        {(const uint8_t *)"\xfd\x37zXZ", 5},      /* xz */
        {(const uint8_t *)"\x28\xb5\x2f\xfd", 4}, /* zstd */
    };

    for (size_t i = 0; i < ARRAY_LEN(magics); i++)
        if (slice_starts(begin, magics[i]))
            return true;
    /* zstd may begin with one of 16 kinds of frames that are skipped (RFC 8878, 3.1.2). */
    return begin.n >= 4 && get_le32(begin.p) >> 4 == 0x184d2a5;
}

static ssize_t read_from(struct archive *a, void *ctx, const void **ret_p)
{
    struct inflate *f = ctx;
    ssize_t n = source_next(&f->from, ret_p);

    if (n < 0)
        libarchive()->set_error(a, (int)-n, "%s", strerror((int)-n));
    return n < 0 ? -1 : n;
}

/* Waits for an empty piece; whether there is still somebody to fill it for. */
static bool wait_for_room(struct inflate *f)
{
    pthread_mutex_lock(&f->lock);
    while (f->filled - f->used == PIECES && !f->stop)
        pthread_cond_wait(&f->moved, &f->lock);
    bool go_on = !f->stop;
    pthread_mutex_unlock(&f->lock);
    return go_on;
}

static void hand_over(struct inflate *f, size_t n)
{
    pthread_mutex_lock(&f->lock);
    f->n[f->filled++ % PIECES] = n;
    pthread_cond_signal(&f->moved);
    pthread_mutex_unlock(&f->lock);
}

/* Bytes behind the compressed stream, for who hashes the whole. */
static void read_rest(struct inflate *f)
{
    const void *p;

    while (!__atomic_load_n(&f->stop, __ATOMIC_RELAXED) && source_next(&f->from, &p) > 0)
        ;
}

/* Fills pieces until the stream ends: 0, or what is wrong. */
static ssize_t fill_all(struct inflate *f)
{
    struct archive_entry *entry;
    int r = libarchive()->read_next_header(f->archive, &entry);

    if (r == ARCHIVE_EOF) /* not a byte */
        return 0;
    if (r < ARCHIVE_WARN)
        return -EBADMSG;
    while (wait_for_room(f)) {
        ssize_t n = libarchive()->read_data(f->archive, f->pieces[f->filled % PIECES], PIECE);
        if (n < 0)
            return -EBADMSG;
        if (n == 0)
            break;
        hand_over(f, (size_t)n);
    }
    read_rest(f);
    return 0;
}

static void *run(void *ctx)
{
    struct inflate *f = ctx;
    ssize_t failure = fill_all(f);

    pthread_mutex_lock(&f->lock);
    if (failure) {
        const char *text = libarchive()->error_string(f->archive);
        snprintf(f->error, sizeof(f->error), "%s", text ? text : "not readable");
    }
    f->failure = failure;
    f->ended = true;
    pthread_cond_signal(&f->moved);
    pthread_mutex_unlock(&f->lock);
    return NULL;
}

static int open_archive(struct inflate *f)
{
    struct archive *a = f->archive = libarchive()->read_new();

    if (!a)
        return -ENOMEM;
    libarchive()->read_support_format_raw(a);
    libarchive()->read_support_format_empty(a);
    libarchive()->read_support_filter_gzip(a);
    libarchive()->read_support_filter_bzip2(a);
    libarchive()->read_support_filter_xz(a);
    libarchive()->read_support_filter_zstd(a);
    libarchive()->read_set_read_callback(a, read_from);
    libarchive()->read_set_callback_data(a, f);
    return 0;
}

/* Opening reads the stream's first bytes, so it belongs to the thread too. */
static void *open_and_run(void *ctx)
{
    struct inflate *f = ctx;

    (void)libarchive()->read_open1(f->archive); /* a failure comes back from the first read */
    return run(f);
}

int inflate_new(struct source from, struct inflate **ret, struct err *e)
{
    struct inflate *f = xmalloc(sizeof(*f)); /* not zeroed: 2 MiB of pieces */

    memset(f, 0, offsetof(struct inflate, pieces));
    f->from = from;
    pthread_mutex_init(&f->lock, NULL);
    pthread_cond_init(&f->moved, NULL);
    int r = open_archive(f);
    if (r == 0)
        r = -pthread_create(&f->thread, NULL, open_and_run, f);
    if (r < 0) {
        libarchive()->read_free(f->archive);
        free(f);
        return err_set(e, r, "start to decompress");
    }
    *ret = f;
    return 0;
}

void inflate_free(struct inflate *f)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->lock);
    __atomic_store_n(&f->stop, true, __ATOMIC_RELAXED);
    pthread_cond_signal(&f->moved);
    pthread_mutex_unlock(&f->lock);
    pthread_join(f->thread, NULL);
    libarchive()->read_free(f->archive);
    pthread_cond_destroy(&f->moved);
    pthread_mutex_destroy(&f->lock);
    free(f);
}

static ssize_t next_piece(void *ctx, const void **ret_p)
{
    struct inflate *f = ctx;
    ssize_t n;

    pthread_mutex_lock(&f->lock);
    f->used += f->lent;
    f->lent = false;
    pthread_cond_signal(&f->moved);
    while (f->used == f->filled && !f->ended)
        pthread_cond_wait(&f->moved, &f->lock);
    if (f->used != f->filled) {
        f->lent = true;
        *ret_p = f->pieces[f->used % PIECES];
        n = (ssize_t)f->n[f->used % PIECES];
    } else {
        n = f->failure;
    }
    pthread_mutex_unlock(&f->lock);
    return n;
}

struct source inflate_source(struct inflate *f)
{
    return (struct source){next_piece, f};
}

const char *inflate_error(const struct inflate *f)
{
    return f->error;
}
