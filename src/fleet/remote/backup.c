#include "fleet/remote/backup.h"

#include <fnmatch.h>

#include "base/file.h"
#include "base/out_file.h"
#include "fleet/backup/archive.h"
#include "fleet/backup/backup_key.h"
#include "fleet/client/unit.h"
#include "fleet/remote/requests.h"
#include "fleet/remote/session.h"
#include "fleet/status/report.h"

#define UNIT "stead-backup"
/* How long to wait for a backup. It allows for etcd's largest quota on a slow disk. */
#define MAKE_WAIT_S 1800
#define RESUME_WAIT_S                                                                              \
    60 /* Retrying this long lets a download outlast an agent's restart or a network change. */
/* A backup is sent in pieces of this size, because the agent holds each piece four times over, in
 * locked memory. */
#define PIECE_BYTES ((size_t)1024 * 1024)

int backup_serve(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    /* A backup that is already under way lacks the latest writes, so wait for its end, and then
     * make a new one. */
    if (unit_is_running(f, UNIT, e) > 0)
        (void)unit_do(f, UNIT_START, UNIT, MAKE_WAIT_S, e);
    const char *before = text_member(rq->a, report_last_backup(f), "file");
    const int r = unit_do(f, UNIT_START, UNIT, MAKE_WAIT_S, e);
    const struct json *record = report_last_backup(f);
    const char *path = text_member(rq->a, record, "file"), *slash = strrchr(path, '/');

    /* ERR_UNAVAILABLE makes the client try the next server. */
    if (!slash || strcmp(path, before) == 0)
        return err_say(e, ERR_UNAVAILABLE, "no backup was made: %s",
                       r < 0 ? e->msg : UNIT " has recorded none");
    json_set_cstr(*ret, "file", json_cstr(rq->a, slash + 1));
    json_set_cstr(*ret, "size", json_i64(rq->a, json_get_i64(record, "size", 0)));
    return 0;
}

static int check_name(struct fleet *f, const char *name, struct err *e)
{
    const char *pattern = text_fmt(&f->a, "stead-%s-*" ARCHIVE_SUFFIX_GLOB, f->roster.settings.id);

    if (fnmatch(pattern, name, FNM_EXTMATCH) != 0 ||
        strcmp(name, person_safe_name(&f->a, slice_str(name))) != 0)
        return err_say(e, ERR_USAGE, "this is not the name of a backup of this fleet");
    return 0;
}

int backup_serve_piece(struct fleet *f, const struct request *rq, struct json **ret, struct err *e)
{
    const char *name = text_member(rq->a, rq->body, "file");
    const char *last = text_member(rq->a, report_last_backup(f), "file"),
               *slash = strrchr(last, '/');
    const int r = check_name(f, name, e) ?: backup_key_check_leaving(f, name, e);

    if (r < 0 || !slash)
        return r ?: err_say(e, ERR_USAGE, "this server has no backup");
    const char *path = text_fmt(rq->a, "%.*s/%s", (int)(slash - last), last, name);
    uint8_t *piece = arena_alloc(rq->a, PIECE_BYTES);
    assert(piece);
    cleanup_close int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const ssize_t n =
        fd < 0 ? -1 : pread(fd, piece, PIECE_BYTES, json_get_i64(rq->body, "offset", -1));
    if (n < 0)
        return err_set(e, -errno, "read %s from within the agent's sandbox", path);
    *ret = text_object(rq->a, "data", text_base64(rq->a, slice_of(piece, (size_t)n)), NULL);
    return 0;
}

struct download {
    const char *name;
    int64_t offset;
    int fd;
};

/* Each piece is a task of its own, so that the file's size takes no memory. */
static int fetch_piece(struct fleet *f, void *download, struct err *e)
{
    struct download *d = download;
    cleanup_fleet struct fleet own;

    fleet_init(&own);
    struct json *body = text_object(&own.a, "file", d->name, NULL), *response = NULL;
    json_set_cstr(body, "offset", json_i64(&own.a, d->offset));
    const struct https_request rq =
        session_request(&own, f->roster.machines, PEOPLE_PATH "download", body);
    int r = api_send(&own, &rq, &response, e);
    if (r < 0)
        return r;
    const struct slice piece = text_member_base64(&own.a, response, "data");
    if (piece.n == 0)
        return err_say(e, ERR_DATA_DAMAGED, "the server's %s is cut off", d->name);
    d->offset += (int64_t)piece.n;
    r = file_write_fd(d->fd, piece);
    return r < 0 ? err_set(e, r, "write %s", d->name) : 0;
}

int backup_remotely(struct fleet *f, const char *dir, struct err *e)
{
    cleanup_out_file struct out_file out = {0};
    struct json *made = NULL;
    struct manifest manifest = {0};
    int r = file_make_dirs(AT_FDCWD, dir, 0700);

    if (r < 0 || access(dir, W_OK) < 0)
        return err_set(e, r ?: -errno, "write to %s", dir);
    (void)fputs("[1/2] have a server make a backup\n", stderr);
    r = session_open(f, false, e)
            ?: session_call(f, "backup", NULL, 2 * MAKE_WAIT_S * 1000, &made, e);
    const char *name = text_member(&f->a, made, "file"),
               *path = text_fmt(&f->a, "%s/%s", dir, name);
    r = r ?: check_name(f, name, e) ?: out_file_open(&out, path, 0600, OUT_FILE_KEEP | OUT_FILE_SEEKABLE, e);
    if (r < 0)
        return r;
    const int64_t size = json_get_i64(made, "size", 0);
    struct download d = {name, 0, out.fd};
    const bool is_encrypted = encryption_has_suffix(name);
    fprintf(stderr, "[2/2] download %" PRId64 " bytes from %s, %s\n", size,
            f->roster.machines->name,
            is_encrypted ? "which --verify checks with the key" : "and verify them");
    while (r == 0 && d.offset < size)
        r = fleet_retry(f, RESUME_WAIT_S, fetch_piece, &d, e);
    if (r == 0 && !is_encrypted)
        r = archive_read(&f->a, out.fd, NULL, NULL, NULL, &manifest, e);
    r = r ?: out_file_finish(&out, e);
    if (r < 0)
        return r;
    puts(path);
    archive_warn(&manifest);
    return 0;
}
