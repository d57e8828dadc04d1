/*
 * test_archive: archives for tests, made from a table. Names go in as they are, so that hostile
 * ones can be made.
 */
#ifndef RKT_PACK_TEST_ARCHIVE_H
#define RKT_PACK_TEST_ARCHIVE_H

#include <archive.h>
#include <archive_entry.h>

#include "base/buf.h"

struct test_entry {
    const char *name; /* NULL ends the table */
    int type;         /* AE_IFREG... 0: AE_IFREG; -1: a hard link */
    const char *text; /* content of a file, target of a link */
    unsigned mode;    /* 0: 0755 of folders, else 0644 */
    int64_t size;     /* of a sparse file whose only data is text at its end; 0: none */
    unsigned major, minor;
    const char *xattr, *value; /* or NULL */
    size_t value_n;            /* bytes; 0: value is a text */
    int64_t uid, gid;
};

/* An archive, compressed by ARCHIVE_FILTER_..., appended to out. */
static inline void test_archive_filtered(const struct test_entry *t, int filter, struct buf *out)
{
    static const size_t room = 32 << 20;
    struct archive *a = archive_write_new();
    size_t used = 0;

    archive_write_set_format_pax_restricted(a);
    archive_write_add_filter(a, filter);
    if (filter == ARCHIVE_FILTER_GZIP) /* the same bytes in the next second too */
        archive_write_set_filter_option(a, "gzip", "timestamp", NULL);
    assert(buf_reserve(out, room) == 0);
    assert(archive_write_open_memory(a, out->p + out->n, room, &used) == ARCHIVE_OK);
    for (; t->name; t++) {
        struct archive_entry *e = archive_entry_new();
        int type = t->type ? t->type : (int)AE_IFREG;
        size_t n = t->text && type == (int)AE_IFREG ? strlen(t->text) : 0;

        archive_entry_set_pathname(e, t->name);
        archive_entry_set_filetype(e, type < 0 ? AE_IFREG : (unsigned)type);
        archive_entry_set_perm(e, t->mode ? t->mode : type == (int)AE_IFDIR ? 0755 : 0644);
        archive_entry_set_mtime(e, 1000000000, 0);
        archive_entry_set_uid(e, t->uid);
        archive_entry_set_gid(e, t->gid);
        archive_entry_set_size(e, t->size ? t->size : (int64_t)n);
        if (t->size) {
            archive_entry_sparse_add_entry(e, t->size - (int64_t)n, (int64_t)n);
        }
        if (type < 0)
            archive_entry_set_hardlink(e, t->text);
        if (type == (int)AE_IFLNK)
            archive_entry_set_symlink(e, t->text);
        archive_entry_set_rdevmajor(e, t->major);
        archive_entry_set_rdevminor(e, t->minor);
        if (t->xattr)
            archive_entry_xattr_add_entry(e, t->xattr, t->value,
                                          t->value_n ? t->value_n : strlen(t->value));
        assert(archive_write_header(a, e) >= ARCHIVE_WARN);
        for (int64_t hole = t->size - (int64_t)n; t->size && hole > 0; hole -= 1 << 20) {
            static const char zeros[1 << 20];
            archive_write_data(a, zeros, (size_t)MIN(hole, (int64_t)sizeof(zeros)));
        }
        if (n)
            assert(archive_write_data(a, t->text, n) == (ssize_t)n);
        archive_entry_free(e);
    }
    archive_write_close(a);
    archive_write_free(a);
    out->n += used;
}

static inline void test_archive(const struct test_entry *t, struct buf *out)
{
    test_archive_filtered(t, ARCHIVE_FILTER_NONE, out);
}

/* The bytes as a file to read from. */
static inline int test_fd(const struct buf *b)
{
    FILE *f = tmpfile();
    assert(f && fwrite(b->p, 1, b->n, f) == b->n && fflush(f) == 0);
    int fd = dup(fileno(f));
    fclose(f);
    lseek(fd, 0, SEEK_SET);
    return fd;
}

#endif
