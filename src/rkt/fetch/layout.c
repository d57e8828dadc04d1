/*
 * Images that lie here: OCI layouts, as a folder or an archive, and what `docker save` writes.
 *
 * An archive is read twice: its documents first, which are small, then the layers that are missing.
 */
#include <sys/stat.h>

#include "base/file.h"
#include "rkt/fetch/fetcher.h"
#include "rkt/fetch/layered.h"
#include "rkt/fetch/layout.h"
#include "rkt/pack/inflate.h"
#include "rkt/pack/tar.h"

#define PIECE         (256 << 10)
#define DOCUMENTS_MAX ((size_t)64 << 20) /* bytes of all documents of an archive */

/* Where a layout has what a valid digest names: "blobs/sha256/HEX". The caller frees it. */
static char *path_of(const char *digest)
{
    return xasprintf("blobs/%.*s/%s", DIGEST_HEX_AT - 1, digest, digest + DIGEST_HEX_AT);
}

/* ---- layers into the store ---- */

static int copy_file(int fd, struct blob_writer *w, struct err *e)
{
    struct fd_source file;
    struct source from = fd_source_init(&file, fd);
    const void *p;
    ssize_t n;
    int r = 0;

    while (r == 0 && (n = source_next(&from, &p)) != 0)
        r = n < 0 ? err_set(e, (int)n, "read the layer") : blob_write(w, p, (size_t)n, e);
    fd_source_deinit(&file);
    return r;
}

static int copy_entry(struct tar *t, struct blob_writer *w, struct err *e)
{
    cleanup_free char *piece = xmalloc(PIECE);
    ssize_t n;
    int r = 0;

    while (r == 0 && (n = libarchive()->read_data(t->archive, piece, PIECE)) != 0)
        r = n < 0 ? err_set(e, ERR_MALFORMED, "the archive is damaged")
                  : blob_write(w, piece, (size_t)n, e);
    return r;
}

static int begin_blob(struct store *s, const char *digest, struct blob_writer **ret, struct err *e)
{
    int r = blob_begin(s, digest, ret, NULL, e);

    return r == -EBUSY ? err_set(e, r, "another layer is being written") : r;
}

static int end_blob(struct blob_writer *w, int r, const char *digest, struct err *e)
{
    if (r < 0)
        blob_abort(w, false);
    else
        r = blob_commit(w, NULL, e);
    return r < 0 ? err_wrap(e, r, "layer %.19s", digest) : 0;
}

/* ---- a folder ---- */

static int open_blob(const struct layout *l, const char *digest, struct err *e)
{
    cleanup_free char *path = path_of(digest);
    cleanup_close int fd = openat(l->dirfd, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    struct stat st;

    if (fd < 0)
        return err_set(e, -errno, "open '%s' of the layout", path);
    if (fstat(fd, &st) < 0 || !S_ISREG(st.st_mode))
        return err_set(e, ERR_MALFORMED, "'%s' of the layout is no file", path);
    return take_fd(&fd);
}

static int folder_document(void *ctx, const struct oci_descriptor *d, bool is_manifest,
                           struct buf *out, struct err *e)
{
    cleanup_close int fd = open_blob(ctx, d->digest, e);
    int r = fd < 0 ? fd : file_read_fd(fd, out);

    return fd >= 0 && r < 0 ? err_set(e, r, "read %s", d->digest) : r;
}

static int folder_layers(void *ctx, struct store *s, const struct layer *layers, size_t n,
                         struct err *e)
{
    for (size_t i = 0; i < n; i++) {
        struct blob_writer *w;
        cleanup_close int fd = open_blob(ctx, layers[i].digest, e);
        int r = fd < 0 ? fd : begin_blob(s, layers[i].digest, &w, e);
        if (r == 0)
            r = end_blob(w, copy_file(fd, w, e), layers[i].digest, e);
        if (r < 0)
            return r;
    }
    return 0;
}

static int folder_index(struct layout *l, struct buf *out, struct err *e)
{
    int r = file_read(l->dirfd, "index.json", out);

    return r < 0 ? err_set(e, r, "read the layout's index.json") : 0;
}

/* ---- an archive ---- */

/* Calls see for each file, with "./" taken off its name, until it returns other than 0. */
static int each_file(const struct layout *l,
                     int (*see)(void *ctx, struct tar *t, struct archive_entry *entry,
                                const char *name, struct err *e),
                     void *ctx, struct err *e)
{
    struct inflate *plain = NULL;
    struct archive_entry *entry;
    struct fd_source file;
    int r = lseek(l->fd, 0, SEEK_SET) < 0 ? -errno : 0;

    if (r < 0)
        return err_set(e, r, "read the archive from its beginning");
    r = inflate_new(fd_source_init(&file, l->fd), &plain, e);
    if (r == 0) {
        cleanup_tar struct tar t;
        r = tar_begin(&t, inflate_source(plain), e);
        while (r == 0 && (r = tar_next(&t, &entry, e)) > 0) {
            const char *name = libarchive()->entry_pathname(entry);
            bool is_file = libarchive()->entry_filetype(entry) == AE_IFREG && name;
            r = is_file ? see(ctx, &t, entry, strncmp(name, "./", 2) ? name : name + 2, e) : 0;
        }
    }
    inflate_free(plain);
    fd_source_deinit(&file);
    return r;
}

static bool is_json(struct tar *t, char *ret_first)
{
    return libarchive()->read_data(t->archive, ret_first, 1) == 1 &&
           (*ret_first == '{' || *ret_first == '[');
}

static int read_document(struct layout *l, struct tar *t, char first, struct slice *ret,
                         struct err *e)
{
    cleanup_free char *piece = xmalloc(PIECE);
    cleanup_buf struct buf text;
    ssize_t n;

    buf_init(&text, OCI_DOCUMENT_MAX);
    (void)buf_append_byte(&text, (uint8_t)first);
    while ((n = libarchive()->read_data(t->archive, piece, PIECE)) > 0)
        if (buf_append(&text, piece, (size_t)n) < 0)
            return 0; /* longer than any document */
    *ret = slice_of(arena_dup(&l->arena, text.p, text.n), text.n);
    return ret->p ? 0 : err_set(e, ERR_LIMIT, "the archive has too many documents");
}

/* Notes every file, with its text when it may be a document: layers begin with other bytes. */
static int note_file(void *ctx, struct tar *t, struct archive_entry *entry, const char *name,
                     struct err *e)
{
    struct layout *l = ctx;
    char first;

    if (l->nfiles == LAYOUT_FILES_MAX)
        return err_set(e, ERR_LIMIT, "more than %d files in the archive", LAYOUT_FILES_MAX);
    struct layout_file *f = &l->files[l->nfiles++];
    f->name = arena_dup(&l->arena, name, strlen(name));
    f->size = (uint64_t)libarchive()->entry_size(entry);
    if (!f->name)
        return err_set(e, ERR_LIMIT, "the archive has too many files");
    return is_json(t, &first) ? read_document(l, t, first, &f->text, e) : 0;
}

struct layout_file *layout_find(const struct layout *l, const char *name)
{
    for (size_t i = 0; i < l->nfiles; i++)
        if (strcmp(l->files[i].name, name) == 0)
            return &l->files[i];
    return NULL;
}

/* Whether a file has what that digest names. */
static bool is_of(const struct layout_file *f, const char *digest)
{
    if (f->digest)
        return strcmp(f->digest, digest) == 0;
    cleanup_free char *path = path_of(digest);
    return strcmp(f->name, path) == 0;
}

static int archive_document(void *ctx, const struct oci_descriptor *d, bool is_manifest,
                            struct buf *out, struct err *e)
{
    const struct layout *l = ctx;

    for (size_t i = 0; i < l->nfiles; i++)
        if (l->files[i].text.p && is_of(&l->files[i], d->digest))
            return buf_append_slice(out, l->files[i].text) < 0
                       ? err_set(e, ERR_LIMIT, "%s is too long", d->digest)
                       : 0;
    return err_set(e, ERR_NOT_FOUND, "%s is not in the archive", d->digest);
}

struct wanted {
    const struct layout *l;
    struct store *s;
    const struct layer *layers;
    size_t n;
};

static int keep_layer(void *ctx, struct tar *t, struct archive_entry *entry, const char *name,
                      struct err *e)
{
    const struct wanted *w = ctx;
    const struct layout_file *f = layout_find(w->l, name);

    for (size_t i = 0; f && i < w->n; i++) {
        const char *digest = w->layers[i].digest;
        struct blob_writer *writer;
        if (!is_of(f, digest))
            continue;
        int r = begin_blob(w->s, digest, &writer, e);
        return r == 0 ? end_blob(writer, copy_entry(t, writer, e), digest, e) : MIN(r, 0);
    }
    return 0;
}

static int archive_layers(void *ctx, struct store *s, const struct layer *layers, size_t n,
                          struct err *e)
{
    struct wanted w = {ctx, s, layers, n};

    return each_file(ctx, keep_layer, &w, e);
}

static int archive_index(struct layout *l, struct buf *out, struct err *e)
{
    int r = each_file(l, note_file, l, e);
    const struct layout_file *index = r < 0 ? NULL : layout_find(l, "index.json");

    if (r < 0)
        return r;
    if (!index)
        return docker_archive_index(l, out, e);
    return buf_append_slice(out, index->text) < 0 ? -ENOBUFS : 0;
}

/* ---- both ---- */

int layout_open(const char *path, struct layout *ret, struct err *e)
{
    struct stat st;

    *ret = (struct layout){.fd = -1, .dirfd = -1};
    arena_init(&ret->arena, DOCUMENTS_MAX);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return err_set(e, -errno, "open the layout '%s'", path);
    bool good = fstat(fd, &st) == 0 && (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode));
    *(good && S_ISDIR(st.st_mode) ? &ret->dirfd : &ret->fd) = fd;
    if (!good)
        return err_set(e, ERR_MALFORMED, "'%s' is neither a folder nor a file", path);
    if (ret->fd >= 0)
        ret->files = xcalloc(LAYOUT_FILES_MAX + DOCKER_IMAGES_MAX, sizeof(*ret->files));
    return 0;
}

void layout_close(struct layout *l)
{
    if (l->fd >= 0)
        close(l->fd);
    if (l->dirfd >= 0)
        close(l->dirfd);
    free(l->files);
    arena_deinit(&l->arena);
}

int layout_index(struct layout *l, struct buf *out, struct err *e)
{
    return l->dirfd >= 0 ? folder_index(l, out, e) : archive_index(l, out, e);
}

struct pieces layout_pieces(struct layout *l)
{
    return l->dirfd >= 0 ? (struct pieces){l, folder_document, folder_layers}
                         : (struct pieces){l, archive_document, archive_layers};
}
