/* tar_out_archive: the entries of another archive, so that nobody has to be root to keep owners. */
#include "rkt/pack/inflate.h"
#include "rkt/pack/name.h"
#include "rkt/pack/tar.h"
#include "rkt/pack/tar_out.h"
#include "rkt/pack/unpack.h"

/* prefix/NAME, or one of both when the other is "". */
static int place_name(const char *prefix, const char *name, char **ret, struct err *e)
{
    char clean[PATH_MAX];
    int r = name_clean(name, clean, e);

    if (r == 0)
        *ret = *clean && *prefix ? xasprintf("%s/%s", prefix, clean)
                                 : xstrdup(*clean    ? clean
                                           : *prefix ? prefix
                                                     : ".");
    return r;
}

static int rename_entry(struct archive_entry *entry, const char *prefix, struct err *e)
{
    cleanup_free char *name = NULL, *target = NULL;
    int r = place_name(prefix, libarchive()->entry_pathname(entry), &name, e);

    if (r < 0)
        return r;
    libarchive()->entry_copy_pathname(entry, name);
    if (!libarchive()->entry_hardlink(entry))
        return 0;
    r = place_name(prefix, libarchive()->entry_hardlink(entry), &target, e);
    if (r == 0)
        libarchive()->entry_copy_hardlink(entry, target);
    return r;
}

static int fill_hole(struct tar_out *t, int64_t n, struct err *e)
{
    static const uint8_t zeros[64 << 10];
    int r = 0;

    for (; n > 0 && r == 0; n -= (int64_t)sizeof(zeros))
        r = tar_out_data(t, zeros, (size_t)MIN(n, (int64_t)sizeof(zeros)), e);
    return r;
}

static int copy_content(struct tar_out *t, struct tar *from, int64_t size, struct err *e)
{
    int64_t at, done = 0;
    const void *p;
    size_t n;
    int r;

    while ((r = libarchive()->read_data_block(from->archive, &p, &n, &at)) == ARCHIVE_OK) {
        r = fill_hole(t, at - done, e);
        r = r < 0 || n == 0 ? r : tar_out_data(t, p, n, e);
        if (r < 0)
            return r;
        done = at + (int64_t)n;
    }
    if (r != ARCHIVE_EOF)
        return err_say(e, -EBADMSG, "damaged archive (%s)",
                       libarchive()->error_string(from->archive));
    return fill_hole(t, size - done, e);
}

/* Its name is the root's: that folder is written first, whether an archive has it or not. */
static bool is_root(struct archive_entry *entry, const char *prefix)
{
    return strcmp(libarchive()->entry_pathname(entry), *prefix ? prefix : ".") == 0;
}

static int write_root(struct tar_out *t, const char *prefix, struct err *e)
{
    struct archive_entry *entry = libarchive()->entry_new();

    libarchive()->entry_copy_pathname(entry, *prefix ? prefix : ".");
    libarchive()->entry_set_filetype(entry, AE_IFDIR);
    libarchive()->entry_set_perm(entry, 0755);
    int r = tar_out_header(t, entry, e);
    libarchive()->entry_free(entry);
    return r;
}

static int copy_entry(struct tar_out *t, struct tar *from, struct archive_entry *entry,
                      const char *prefix, struct err *e)
{
    int64_t size = libarchive()->entry_size(entry);
    int r = rename_entry(entry, prefix, e);

    if (r < 0 || libarchive()->entry_filetype(entry) == AE_IFSOCK || is_root(entry, prefix))
        return r;
    if (size > (int64_t)UNPACK_BYTES_MAX)
        return err_say(e, -EBADMSG, "'%s' is too large", libarchive()->entry_pathname(entry));
    libarchive()->entry_sparse_clear(entry);
    bool has_content =
        libarchive()->entry_filetype(entry) == AE_IFREG && !libarchive()->entry_hardlink(entry);
    if (!has_content)
        libarchive()->entry_set_size(entry, 0);
    r = tar_out_header(t, entry, e);
    return r < 0 || !has_content ? r : copy_content(t, from, size, e);
}

static int copy_all(struct tar_out *t, struct source plain, const char *prefix, struct err *e)
{
    cleanup_tar struct tar from;
    struct archive_entry *entry;
    int r = tar_begin(&from, plain, e);

    r = r < 0 ? r : write_root(t, prefix, e);
    while (r == 0 && (r = tar_next(&from, &entry, e)) > 0)
        r = copy_entry(t, &from, entry, prefix, e);
    return r;
}

int tar_out_archive(struct tar_out *t, int fd, const char *prefix, struct err *e)
{
    struct inflate *plain = NULL;
    struct fd_source file;
    int r = inflate_new(fd_source_init(&file, fd), &plain, e);

    r = r < 0 ? r : copy_all(t, inflate_source(plain), prefix, e);
    if (r < 0 && plain && *inflate_error(plain))
        r = err_say(e, r, "damaged archive (%s)", inflate_error(plain));
    inflate_free(plain);
    fd_source_deinit(&file);
    return r;
}
