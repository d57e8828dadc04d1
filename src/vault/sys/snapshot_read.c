#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <zlib.h>

#include "base/hex.h"
#include "crypto/digest.h"
#include "vault/store/record.h"
#include "vault/sys/snapshot.h"
#include "wire/tar.h"

#define PIECE_BYTES (256u * 1024)

/* --- unpacking ----------------------------------------------------------------------------- */

static int write_all(int fd, const uint8_t *p, size_t n)
{
    while (n) {
        ssize_t w = write(fd, p, n);
        if (w < 0 && errno != EINTR)
            return -errno;
        p += w > 0 ? w : 0;
        n -= w > 0 ? (size_t)w : 0;
    }
    return 0;
}

/* One piece out of the stream to fd. 1: there is more; 0: it has ended. */
static int inflate_piece(z_stream *z, uint8_t *piece, int fd)
{
    z->next_out = piece;
    z->avail_out = PIECE_BYTES;
    int rc = inflate(z, Z_NO_FLUSH);
    if (rc != Z_OK && rc != Z_STREAM_END)
        return ERR_MALFORMED;
    if (z->total_out > SNAPSHOT_INFLATED_MAX)
        return ERR_LIMIT;
    int r = write_all(fd, piece, PIECE_BYTES - z->avail_out);
    return r < 0 ? r : rc != Z_STREAM_END;
}

/* zlib counts its input in 32 bits: it gets it in pieces. */
static int unpack(struct slice packed, int fd)
{
    cleanup_free uint8_t *piece = xmalloc(PIECE_BYTES);
    z_stream z = {0};
    int r = inflateInit2(&z, 15 + 16) == Z_OK ? 1 : -ENOMEM; /* the largest window; gzip */

    while (r > 0) {
        if (!z.avail_in) {
            size_t n = MIN(packed.n, (size_t)1 << 30);
            z.next_in = (z_const Bytef *)(uintptr_t)packed.p;
            z.avail_in = (unsigned)n;
            packed = slice_skip(packed, n);
        }
        r = z.avail_in ? inflate_piece(&z, piece, fd) : ERR_MALFORMED;
    }
    inflateEnd(&z);
    return r;
}

static void unmap(struct slice s)
{
    if (s.n)
        munmap((void *)(uintptr_t)s.p, s.n);
}

/* --- checking ------------------------------------------------------------------------------ */

/* Whether SHA256SUMS has the line "HASH  NAME" of the content. */
static bool sum_is_listed(struct slice sums, const char *name, struct slice content)
{
    uint8_t sum[SHA256_BYTES];
    char hex[2 * SHA256_BYTES];

    sha256(content, sum);
    hex_encode(sum, sizeof sum, hex);
    cleanup_free char *line = xasprintf("%.*s  %s\n", (int)sizeof hex, hex, name);
    return sums.n && memmem(sums.p, sums.n, line, strlen(line));
}

static int find_files(struct snapshot *s, struct slice *meta)
{
    const struct {
        const char *name;
        struct slice *at;
    } files[] = {{"meta.json", meta},
                 {"store.bin", &s->records},
                 {"SHA256SUMS", &s->sums},
                 {"SHA256SUMS.sealed", &s->sealed}};
    struct slice rest = s->tar, name, content;
    int r;

    while ((r = tar_next(&rest, &name, &content)) > 0)
        for (size_t i = 0; i < ARRAY_LEN(files); i++)
            if (slice_eq_str(name, files[i].name))
                *files[i].at = content;
    return r;
}

static int check_meta(struct slice meta, struct err *e)
{
    struct arena a;
    struct json *o;

    arena_init(&a, 1024 * 1024);
    int r = json_parse_object(&a, meta, &o, NULL);
    int64_t format = r == 0 ? json_get_i64(o, "format", 0) : 0;
    bool of_raft = r == 0 && json_get(o, "Index") && json_get(o, "Term");
    arena_deinit(&a);
    if (format == SNAPSHOT_FORMAT)
        return 0;
    if (of_raft)
        return err_set(e, ERR_MALFORMED,
                       "this is a snapshot of HashiCorp Vault, whose storage has another format: "
                       "convert it with vault operator import");
    return err_set(e, ERR_MALFORMED,
                   "no snapshot of this server: expected meta.json with \"format\": %d",
                   SNAPSHOT_FORMAT);
}

static int check(struct snapshot *s, struct err *e)
{
    struct slice meta = SLICE_EMPTY;

    if (find_files(s, &meta) < 0)
        return err_set(e, ERR_MALFORMED, "no snapshot: expected a tar archive, packed by gzip");
    int r = check_meta(meta, e);
    if (r < 0)
        return r;
    if (!sum_is_listed(s->sums, "meta.json", meta) ||
        !sum_is_listed(s->sums, "store.bin", s->records))
        return err_set(e, ERR_MALFORMED, "the snapshot is damaged: SHA256SUMS does not agree");
    if (record_check(s->records, &s->nrecords) < 0)
        return err_set(e, ERR_MALFORMED, "the snapshot is damaged: store.bin");
    return 0;
}

int snapshot_open(struct slice packed, int scratch, struct snapshot *ret, struct err *e)
{
    *ret = (struct snapshot){0};
    int r = unpack(packed, scratch);
    if (r == ERR_MALFORMED)
        return err_set(e, r, "no snapshot: expected a whole tar archive, packed by gzip");
    if (r == 0)
        r = scratch_map(scratch, &ret->tar);
    if (r < 0)
        return err_set(e, r, "unpack the snapshot");
    r = check(ret, e);
    if (r < 0)
        snapshot_close(ret);
    return r;
}

int snapshot_open_file(int packed, int scratch, struct snapshot *ret, struct err *e)
{
    struct slice all;
    int r = scratch_map(packed, &all);

    if (r < 0)
        return err_set(e, r, "read the snapshot");
    r = snapshot_open(all, scratch, ret, e);
    unmap(all);
    return r;
}

void snapshot_close(struct snapshot *s)
{
    unmap(s->tar);
    *s = (struct snapshot){0};
}

/* --- without a server ---------------------------------------------------------------------- */

/* A pipe cannot be mapped, so its content goes into a scratch file, which replaces *io_fd. */
static int spool_unless_regular(int *io_fd, const char *dir, struct err *e)
{
    struct stat st;

    if (fstat(*io_fd, &st) == 0 && S_ISREG(st.st_mode))
        return 0;
    cleanup_close int source = *io_fd;
    cleanup_free uint8_t *piece = xmalloc(PIECE_BYTES);
    *io_fd = scratch_file(dir, e);
    if (*io_fd < 0)
        return *io_fd;
    for (ssize_t n; (n = read(source, piece, PIECE_BYTES)) != 0;) {
        int r = n < 0 ? -errno : write_all(*io_fd, piece, (size_t)n);
        if (r < 0 && r != -EINTR)
            return err_set(e, r, "copy the snapshot to '%s'", dir);
    }
    return 0;
}

int snapshot_open_path(const char *path, const char *dir, struct snapshot *ret, struct err *e)
{
    bool from_stdin = !strcmp(path, "-"); /* who runs the server may not open what root saved */
    cleanup_close int fd =
        from_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 3) : open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return err_set(e, -errno, "read '%s'", path);
    int r = store_make_dir(dir, e);
    if (r >= 0)
        r = spool_unless_regular(&fd, dir, e);
    cleanup_close int scratch = r < 0 ? r : scratch_file(dir, e);
    return scratch < 0 ? scratch : snapshot_open_file(fd, scratch, ret, e);
}

int snapshot_restore_file(const char *dir, const char *path, uint64_t *ret_n, struct err *e)
{
    cleanup_snapshot struct snapshot shot = {0};
    int r = snapshot_open_path(path, dir, &shot, e);

    if (r < 0)
        return r;
    struct store_conf conf = {.dir = dir, .restore = &shot.records};
    struct store *s = NULL;
    r = store_open(&conf, &s, e);
    store_close(s);
    *ret_n = shot.nrecords;
    return r;
}
