/*
 * remote: what a fetch remembers of a URL: a file named by the URL's hash.
 *
 * The file is remote/SHA256. Its JSON has `of` (that hash again, because members can rename files),
 * `key`, `version` (an ETag), `fresh_until`, and for a layered image `documents`: the index,
 * manifest and configuration as the registry sent them.
 */
#include "base/file.h"
#include "rkt/store/internal.h"

static void remote_path(const char *url, char out[static BLOB_PATH_MAX])
{
    char digest[DIGEST_TEXT_MAX];

    hash_once(HASH_SHA256, slice_str(url), digest);
    snprintf(out, BLOB_PATH_MAX, "remote/%s", digest + strlen("sha256:"));
}

/* The folder belongs to the store's group, whose members may put any file there, and give root's
 * other names. Without members (the group is root's) nobody can. */
static enum note_by written_by(const struct stat *st)
{
    if (geteuid() != 0 || (st->st_uid == 0 && st->st_gid == 0 && !(st->st_mode & 002)))
        return NOTE_SURE;
    return st->st_uid == 0 && !(st->st_mode & 022) ? NOTE_OWN : NOTE_OTHERS;
}

int store_remote_get(struct store *s, const char *url, struct buf *out, enum note_by *ret_by)
{
    char path[BLOB_PATH_MAX];
    struct stat st;

    remote_path(url, path);
    cleanup_close int fd = shared_open(s->cas, path);
    if (fd < 0 || fstat(fd, &st) < 0)
        return fd < 0 ? fd : -errno;
    *ret_by = written_by(&st);
    return file_read_fd(fd, out);
}

int store_remote_put(struct store *s, const char *url, struct slice json)
{
    char path[BLOB_PATH_MAX];

    remote_path(url, path);
    return file_write(s->cas, path, json, 0640);
}
