#include "fleet/backup/archive.h"

#include <openssl/evp.h>

#include "base/file.h"
#include "base/hex.h"
#include "base/version.h"
#include "crypto/digest.h"
#include "wire/tar.h"

/* Version 2 is version 1 with ARCHIVE_LOGS. */
#define FORMAT_VERSION      1
#define FORMAT_VERSION_LOGS 2
#define MANIFEST            "backup.json"
#define SUMS                "SHA256SUMS"
#define CHUNK_BYTES         ((size_t)64 * 1024)
/* The size limit of the archive's text files. The manifest has a few certificates and servers, and
 * the checksums are four lines. */
#define TEXT_MAX ((uint64_t)256 * 1024)

static const uint8_t zeros[2 * TAR_BLOCK];

/* An archive that is being written or read. */
struct stream {
    struct arena *a;
    int fd;
    int64_t time_s;
    const char *sums;              /* The checksum lines of the files so far. */
    struct encryption *encryption; /* It is NULL for a plain file. */
};

static const char *hex_of(struct arena *a, const uint8_t sum[SHA256_BYTES])
{
    char hex[2 * SHA256_BYTES + 1] = "";

    hex_encode(sum, SHA256_BYTES, hex);
    return text_fmt(a, "%s", hex);
}

static void add_sum(struct stream *s, const char *name, const uint8_t sum[SHA256_BYTES])
{
    s->sums = text_fmt(s->a, "%s%s  %s\n", s->sums, hex_of(s->a, sum), name);
}

/* fd is the archive, or a plain file beside it. */
static int read_exactly(struct stream *s, int fd, void *to, size_t n, struct err *e)
{
    if (s->encryption && fd == s->fd)
        return encryption_read(s->encryption, to, n, e);
    for (size_t done = 0; done < n;) {
        const ssize_t got = read(fd, (uint8_t *)to + done, n - done);
        if (got < 0 && errno != EINTR)
            return err_set(e, -errno, "read");
        if (got == 0)
            return err_say(e, ERR_DATA_DAMAGED, "the file is cut short");
        done += (size_t)MAX(got, 0);
    }
    return 0;
}

static int write_bytes(struct stream *s, int fd, const void *p, size_t n, struct err *e)
{
    if (s->encryption && fd == s->fd)
        return encryption_write(s->encryption, slice_of(p, n), e);
    const int r = file_write_fd(fd, slice_of(p, n));
    return r < 0 ? err_set(e, r, "write") : 0;
}

/* Adds the checksum of the next size bytes of from, and copies them unless to is -1. */
static int copy(struct stream *s, const char *name, int from, int to, uint64_t size, struct err *e)
{
    cleanup_free uint8_t *chunk = xmalloc(CHUNK_BYTES);
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    uint8_t sum[SHA256_BYTES] = {0};
    int r = hash && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) ? 0 : err_set(e, -ENOMEM, "hash");

    while (r == 0 && size) {
        const size_t n = (size_t)MIN(size, (uint64_t)CHUNK_BYTES);
        r = read_exactly(s, from, chunk, n, e) ?: to < 0 ? 0 : write_bytes(s, to, chunk, n, e);
        if (r == 0)
            EVP_DigestUpdate(hash, chunk, n);
        size -= n;
    }
    if (r == 0)
        EVP_DigestFinal_ex(hash, sum, NULL);
    EVP_MD_CTX_free(hash);
    add_sum(s, name, sum);
    return r;
}

static int write_header(struct stream *s, const char *name, uint64_t size, struct err *e)
{
    uint8_t header[TAR_BLOCK];

    tar_head(name, size, (uint64_t)s->time_s, header);
    return write_bytes(s, s->fd, header, sizeof header, e);
}

static int write_text(struct stream *s, const char *name, struct slice text, struct err *e)
{
    const int r = write_header(s, name, text.n, e) ?: write_bytes(s, s->fd, text.p, text.n, e);
    uint8_t sum[SHA256_BYTES];

    sha256(text, sum);
    add_sum(s, name, sum);
    return r ?: write_bytes(s, s->fd, zeros, tar_padding(text.n), e);
}

static int write_snapshot(struct stream *s, const char *dir, const char *name, struct err *e)
{
    cleanup_close int fd = open(text_fmt(s->a, "%s/%s", dir, name), O_RDONLY | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, -errno, "open %s/%s", dir, name);
    const uint64_t size = (uint64_t)st.st_size;
    const int r = write_header(s, name, size, e) ?: copy(s, name, fd, s->fd, size, e);
    return r ?: write_bytes(s, s->fd, zeros, tar_padding(size), e);
}

int archive_write(struct arena *a, int fd, const struct encryption_key *key,
                  const struct manifest *m, const char *dir, struct err *e)
{
    const struct machine outsider = {.name = "", .role = ROLE_WORKER};
    struct json *obj = text_object(a, "release", stead_version, "server", m->server, NULL);
    cleanup_encryption struct encryption *encryption = NULL;
    int r = key ? encryption_create(fd, key, &encryption, e) : 0;
    struct stream s = {a, fd, m->time_s, "", encryption};

    json_set_cstr(obj, "version", json_i64(a, m->has_logs ? FORMAT_VERSION_LOGS : FORMAT_VERSION));
    json_set_cstr(obj, "time_s", json_i64(a, m->time_s));
    json_set_cstr(obj, "revision", json_i64(a, m->revision));
    json_set_cstr(obj, "roster", roster_json(a, &m->roster, &outsider));
    if (m->etcd_limits)
        json_set_cstr(obj, "etcd_limits", json_clone(a, m->etcd_limits));
    if (m->lacks_revocations)
        json_set_cstr(obj, "lacks_revocations", json_bool(a, true));
    r = r ?: write_text(&s, MANIFEST, json_text(a, obj), e);
    r = r ?: write_snapshot(&s, dir, ARCHIVE_ETCD, e);
    if (r == 0 && m->roster.settings.storage == STORAGE_RAFT)
        r = write_snapshot(&s, dir, ARCHIVE_VAULT, e);
    if (r == 0 && m->has_logs)
        r = write_snapshot(&s, dir, ARCHIVE_LOGS, e);
    r = r ?: write_text(&s, SUMS, slice_str(s.sums), e) ?: write_bytes(&s, fd, zeros, sizeof zeros, e);
    return r == 0 && encryption ? encryption_finish(encryption, e) : r;
}

static int read_header(struct stream *s, const char *name, uint64_t *ret_size, struct err *e)
{
    uint8_t header[TAR_BLOCK];
    struct slice found;
    const int r = read_exactly(s, s->fd, header, sizeof header, e);

    if (r == 0 && (tar_read_head(header, &found, ret_size) <= 0 || !slice_eq_str(found, name)))
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged where %s should begin", name);
    return r;
}

static int skip(struct stream *s, size_t n, struct err *e)
{
    uint8_t room[sizeof zeros];

    assert(n <= sizeof room);
    return read_exactly(s, s->fd, room, n, e);
}

static int read_text(struct stream *s, const char *name, uint64_t size, struct slice *ret,
                     struct err *e)
{
    uint8_t sum[SHA256_BYTES];

    if (size > TEXT_MAX)
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged: %s is too large", name);
    uint8_t *text = arena_alloc(s->a, (size_t)size + 1);
    assert(text);
    const int r = read_exactly(s, s->fd, text, (size_t)size, e) ?: skip(s, tar_padding(size), e);
    if (r < 0)
        return r;
    *ret = slice_of(text, (size_t)size);
    sha256(*ret, sum);
    add_sum(s, name, sum);
    return 0;
}

static int read_manifest(struct stream *s, struct manifest *ret, struct err *e)
{
    struct slice text = {0};
    struct json *obj = NULL;
    uint64_t size = 0;
    int r = read_header(s, MANIFEST, &size, e);

    if (r == ERR_DATA_DAMAGED && !s->encryption)
        return err_say(e, ERR_FORMAT,
                       "this is no file of 'stead backup'; if it was compressed or encrypted, undo "
                       "that first");
    r = r ?: read_text(s, MANIFEST, size, &text, e);
    if (r < 0)
        return r;
    r = json_parse_object(s->a, text, &obj, NULL);
    const int64_t version = r < 0 ? 0 : json_get_i64(obj, "version", 0);
    if (version > FORMAT_VERSION_LOGS)
        return err_say(e, ERR_FORMAT, "this backup needs a newer release of stead");
    if (version < FORMAT_VERSION)
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged in " MANIFEST);
    *ret = (struct manifest){.time_s = json_get_i64(obj, "time_s", 0),
                             .revision = json_get_i64(obj, "revision", 0),
                             .etcd_limits = json_get(obj, "etcd_limits"),
                             .lacks_revocations = json_get_bool(obj, "lacks_revocations", false),
                             .has_logs = version == FORMAT_VERSION_LOGS,
                             .server = text_member(s->a, obj, "server")};
    if (ret->time_s <= 0 || ret->revision <= 0 || machine_check_name(ret->server, e) < 0)
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged in " MANIFEST);
    if (roster_read(s->a, json_get(obj, "roster"), &ret->roster, e) < 0)
        return err_wrap(e, ERR_DATA_DAMAGED, MANIFEST);
    return 0;
}

static int read_snapshot(struct stream *s, const char *name, const char *wanted, const char *dir,
                         struct err *e)
{
    cleanup_close int fd = -1;
    uint64_t size = 0;

    if (wanted && strcmp(wanted, name) == 0) {
        fd =
            open(text_fmt(s->a, "%s/%s", dir, name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0)
            return err_set(e, -errno, "make %s/%s", dir, name);
    }
    const int r = read_header(s, name, &size, e) ?: copy(s, name, s->fd, fd, size, e);
    if (r == -ENOSPC)
        return err_wrap(e, r, "unpack to %s", dir);
    return r ?: skip(s, tar_padding(size), e);
}

int archive_read(struct arena *a, int fd, const struct encryption_key *key, const char *name,
                 const char *dir, struct manifest *ret, struct err *e)
{
    cleanup_encryption struct encryption *encryption = NULL;
    int r = encryption_open(fd, key, &encryption, e);
    struct stream s = {a, fd, .sums = "", .encryption = encryption};
    struct slice stored = {0};
    uint8_t sum[SHA256_BYTES];
    uint64_t size = 0;

    r = r ?: read_manifest(&s, ret, e) ?: read_snapshot(&s, ARCHIVE_ETCD, name, dir, e);
    if (r == 0 && ret->roster.settings.storage == STORAGE_RAFT)
        r = read_snapshot(&s, ARCHIVE_VAULT, name, dir, e);
    if (r == 0 && ret->has_logs)
        r = read_snapshot(&s, ARCHIVE_LOGS, name, dir, e);
    const char *computed = s.sums;
    r = r ?: read_header(&s, SUMS, &size, e) ?: read_text(&s, SUMS, size, &stored, e);
    r = r ?: skip(&s, sizeof zeros, e);
    if (r < 0)
        return r;
    if (!slice_eq_str(stored, computed))
        return err_say(e, ERR_DATA_DAMAGED, "the file is damaged: a checksum does not match");
    sha256(stored, sum);
    ret->digest = hex_of(a, sum);
    return 0;
}

int archive_read_file(struct arena *a, const char *path, const struct encryption_key *key,
                      const char *name, const char *dir, struct manifest *ret, struct err *e)
{
    cleanup_close int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return err_set(e, -errno, "open %s", path);
    if (!S_ISREG(st.st_mode))
        return err_say(e, ERR_FORMAT, "%s is no regular file", path);
    const int r = archive_read(a, fd, key, name, dir, ret, e);
    return r < 0 ? err_wrap(e, r, "%s", path) : 0;
}

void archive_warn(const struct manifest *m)
{
    if (m->lacks_revocations)
        (void)fputs("warning: etcd was full, so this backup lacks the latest revocations in vault; "
                    "prefer one that is made once etcd has room\n",
                    stderr);
}
