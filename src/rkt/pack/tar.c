#include "rkt/pack/tar.h"

#define BLOCK 512

/* An archive may end with the last byte of its last file: so umoci writes layers, and Go, in which
 * all other tools are written, reads them. When nothing but the padding is missing, here it is; if
 * there is more, it will not do. */
static ssize_t read_padding(struct tar *t, const void **ret_p)
{
    static const char zeros[BLOCK];
    size_t over = t->bytes % BLOCK;

    if (!over || over != t->size % BLOCK)
        return 0;
    t->bytes += BLOCK - over;
    *ret_p = zeros;
    return (ssize_t)(BLOCK - over);
}

static ssize_t read_from(struct archive *a, void *ctx, const void **ret_p)
{
    struct tar *t = ctx;
    ssize_t n = source_next(&t->from, ret_p);

    if (n == 0)
        return read_padding(t, ret_p);
    t->bytes += n > 0 ? (uint64_t)n : 0;
    if (n < 0)
        libarchive()->set_error(a, (int)-n, "%s", strerror((int)-n));
    return n < 0 ? -1 : n;
}

int tar_begin(struct tar *t, struct source from, struct err *e)
{
    struct archive *a = libarchive()->read_new();

    *t = (struct tar){.from = from, .archive = a};
    if (!a)
        return err_set(e, -ENOMEM, "read an archive");
    libarchive()->read_support_format_tar(a);
    libarchive()->read_support_format_empty(a);
    if (libarchive()->read_open(a, t, NULL, read_from, NULL) != ARCHIVE_OK)
        return err_say(e, -EBADMSG, "no tar archive (%s)", libarchive()->error_string(a));
    return 0;
}

int tar_next(struct tar *t, struct archive_entry **ret, struct err *e)
{
    int r = libarchive()->read_next_header(t->archive, ret);
    const void *p;
    ssize_t n;

    if (r == ARCHIVE_EOF) {
        while ((n = source_next(&t->from, &p)) > 0)
            ;
        return n < 0 ? err_set(e, (int)n, "read the end of the archive") : 0;
    }
    if (r < ARCHIVE_WARN)
        return err_say(e, -EBADMSG, "damaged archive (%s)", libarchive()->error_string(t->archive));
    t->size = (uint64_t)libarchive()->entry_size(*ret);
    return 1;
}

void tar_end(struct tar *t)
{
    libarchive()->read_free(t->archive);
    t->archive = NULL;
}
