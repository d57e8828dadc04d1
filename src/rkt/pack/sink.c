#include "rkt/pack/sink.h"

#include "base/file.h"
#include "rkt/pack/libarchive.h"

static int write_fd(void *ctx, const void *p, size_t n)
{
    return file_write_fd(*(int *)ctx, slice_of(p, n));
}

struct sink fd_sink(int *fd)
{
    return (struct sink){write_fd, fd};
}

static int write_hashed(void *ctx, const void *p, size_t n)
{
    struct hash_sink *s = ctx;

    hash_add(&s->hash, p, n);
    s->bytes += n;
    return sink_write(&s->to, p, n);
}

struct sink hash_sink_init(struct hash_sink *s, struct sink to, enum hash_kind kind)
{
    *s = (struct hash_sink){.to = to};
    hash_init(&s->hash, kind);
    return (struct sink){write_hashed, s};
}

void hash_sink_deinit(struct hash_sink *s)
{
    hash_deinit(&s->hash);
}

/* ---- gzip ---- */

static ssize_t write_on(struct archive *a, void *ctx, const void *p, size_t n)
{
    struct deflate_sink *s = ctx;

    s->failure = s->failure ? s->failure : sink_write(&s->to, p, n);
    if (s->failure)
        libarchive()->set_error(a, -s->failure, "%s", strerror(-s->failure));
    return s->failure ? -1 : (ssize_t)n;
}

static int write_deflated(void *ctx, const void *p, size_t n)
{
    struct deflate_sink *s = ctx;

    if (libarchive()->write_data(s->archive, p, n) == (ssize_t)n)
        return 0;
    return s->failure ? s->failure : -EIO;
}

static bool open_archive(struct deflate_sink *s)
{
    struct archive *a = s->archive;

    return a && libarchive()->write_set_format_raw(a) == ARCHIVE_OK &&
           libarchive()->write_add_filter_gzip(a) == ARCHIVE_OK &&
           libarchive()->write_set_filter_option(a, "gzip", "timestamp", NULL) == ARCHIVE_OK &&
           libarchive()->write_set_bytes_in_last_block(a, 1) == ARCHIVE_OK &&
           libarchive()->write_open(a, s, NULL, write_on, NULL) == ARCHIVE_OK &&
           libarchive()->write_header(a, s->entry) == ARCHIVE_OK;
}

int deflate_sink_init(struct deflate_sink *s, struct sink to, struct sink *ret, struct err *e)
{
    *s = (struct deflate_sink){to, libarchive()->write_new(), libarchive()->entry_new(), 0};
    libarchive()->entry_set_filetype(s->entry, AE_IFREG);
    if (!open_archive(s)) {
        deflate_sink_finish(s);
        return err_set(e, -ENOMEM, "start to compress");
    }
    *ret = (struct sink){write_deflated, s};
    return 0;
}

int deflate_sink_finish(struct deflate_sink *s)
{
    int r = libarchive()->write_close(s->archive);

    libarchive()->write_free(s->archive);
    libarchive()->entry_free(s->entry);
    return s->failure ? s->failure : r == ARCHIVE_OK ? 0 : -EIO;
}
