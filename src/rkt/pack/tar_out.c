#include "rkt/pack/tar_out.h"

#include "rkt/pack/libarchive.h"

static ssize_t write_on(struct archive *a, void *ctx, const void *p, size_t n)
{
    struct tar_out *t = ctx;

    t->failure = t->failure ? t->failure : sink_write(&t->to, p, n);
    if (t->failure)
        libarchive()->set_error(a, -t->failure, "%s", strerror(-t->failure));
    return t->failure ? -1 : (ssize_t)n;
}

static int fail(struct tar_out *t, struct err *e)
{
    if (t->failure)
        return err_set(e, t->failure, "write the archive");
    return err_say(e, -EIO, "write the archive: %s", libarchive()->error_string(t->archive));
}

int tar_out_begin(struct tar_out *t, struct sink to, struct err *e)
{
    *t = (struct tar_out){.to = to, .archive = libarchive()->write_new()};
    map_init(&t->links, (uint64_t[2]){0, 0});
    if (!t->archive)
        return err_set(e, -ENOMEM, "write an archive");
    t->utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    t->before = t->utf8 ? uselocale(t->utf8) : NULL;
    libarchive()->write_set_format_pax_restricted(t->archive);
    return libarchive()->write_open(t->archive, t, NULL, write_on, NULL) == ARCHIVE_OK ? 0
                                                                                       : fail(t, e);
}

int tar_out_finish(struct tar_out *t, struct err *e)
{
    int r = t->archive && libarchive()->write_close(t->archive) != ARCHIVE_OK ? fail(t, e) : 0;

    libarchive()->write_free(t->archive);
    if (t->utf8) {
        uselocale(t->before);
        freelocale(t->utf8);
    }
    map_for_each (it, &t->links)
        free(it->value);
    map_deinit(&t->links);
    return r;
}

int tar_out_header(struct tar_out *t, struct archive_entry *entry, struct err *e)
{
    if (t->mtime != TAR_KEEP_TIMES)
        libarchive()->entry_set_mtime(entry, t->mtime, 0);
    if (t->owned_by_root) {
        libarchive()->entry_set_uid(entry, 0);
        libarchive()->entry_set_gid(entry, 0);
    }
    libarchive()->entry_unset_atime(entry);
    libarchive()->entry_unset_ctime(entry);
    libarchive()->entry_unset_birthtime(entry);
    libarchive()->entry_copy_uname(entry, NULL);
    libarchive()->entry_copy_gname(entry, NULL);
    libarchive()->entry_set_dev(entry, 0);
    libarchive()->entry_set_ino(entry, 0);
    libarchive()->entry_set_nlink(entry, 0);
    /* A warning is about names that are no text in this locale; they are written as they are. */
    return libarchive()->write_header(t->archive, entry) >= ARCHIVE_WARN ? 0 : fail(t, e);
}

int tar_out_data(struct tar_out *t, const void *p, size_t n, struct err *e)
{
    return libarchive()->write_data(t->archive, p, n) == (ssize_t)n ? 0 : fail(t, e);
}

int tar_out_text(struct tar_out *t, const char *name, struct slice text, struct err *e)
{
    struct archive_entry *entry = libarchive()->entry_new();

    libarchive()->entry_copy_pathname(entry, name);
    libarchive()->entry_set_filetype(entry, AE_IFREG);
    libarchive()->entry_set_perm(entry, 0644);
    libarchive()->entry_set_size(entry, (int64_t)text.n);
    int r = tar_out_header(t, entry, e);
    libarchive()->entry_free(entry);
    return r < 0 || text.n == 0 ? r : tar_out_data(t, text.p, text.n, e);
}
