#include "consul-template/dest.h"

#include "base/file.h"
#include "base/log.h"

int dest_make_folder(const struct item *it, struct err *e)
{
    const char *slash = strrchr(it->dest, '/');
    cleanup_free char *folder =
        slash && slash != it->dest ? xasprintf("%.*s", (int)(slash - it->dest), it->dest) : NULL;
    int r = folder && it->make_dirs ? file_make_dirs(AT_FDCWD, folder, 0755) : 0;

    return r < 0 ? err_set(e, r, "make %s", folder) : 0;
}

static int keep_backup(const struct item *it, struct err *e)
{
    cleanup_free char *backup = xasprintf("%s.bak", it->dest);
    cleanup_free char *fresh = xasprintf("%s.bak.new", it->dest);

    unlink(fresh);
    if (link(it->dest, fresh) == 0 && rename(fresh, backup) == 0)
        return 0;
    return errno == ENOENT ? 0 : err_set(e, -errno, "keep %s", backup);
}

/* Beside its place, flushed, with owner and mode; then there at once. */
static int replace(const struct item *it, struct slice content, const struct stat *old,
                   struct err *e)
{
    cleanup_free char *stage = xasprintf("%s.new-%d", it->dest, (int)getpid());
    const mode_t mode = it->mode >= 0 ? (mode_t)it->mode : old ? old->st_mode & 07777 : 0644;
    const uid_t uid = it->uid >= 0 ? (uid_t)it->uid : old ? old->st_uid : geteuid();
    const gid_t gid = it->gid >= 0 ? (gid_t)it->gid : old ? old->st_gid : getegid();
    int r = dest_make_folder(it, e);

    if (r < 0)
        return r;
    r = file_write(AT_FDCWD, stage, content, mode & 0700);
    if (r < 0)
        return err_set(e, r, "write %s", stage);
    if ((uid != geteuid() || gid != getegid()) && chown(stage, uid, gid) < 0)
        r = err_set(e, -errno, "give %s to %u:%u", it->dest, uid, gid);
    if (r == 0 && chmod(stage, mode) < 0)
        r = err_set(e, -errno, "chmod %s", stage);
    if (r == 0 && it->backup)
        r = keep_backup(it, e);
    if (r == 0 && rename(stage, it->dest) < 0)
        r = err_set(e, -errno, "rename %s", stage);
    if (r < 0)
        unlink(stage);
    else
        file_sync_parent(AT_FDCWD, it->dest);
    return r;
}

int dest_put(const struct item *it, struct slice content, struct err *e)
{
    cleanup_buf struct buf there = {.max = content.n + 1};
    struct stat st;
    const bool old = stat(it->dest, &st) == 0;
    const bool same = old && (size_t)st.st_size == content.n &&
                      file_read(AT_FDCWD, it->dest, &there) == 0 &&
                      slice_eq(buf_slice(&there), content);

    if (same && (it->mode < 0 || (st.st_mode & 07777) == (mode_t)it->mode) &&
        (it->uid < 0 || st.st_uid == (uid_t)it->uid) &&
        (it->gid < 0 || st.st_gid == (gid_t)it->gid))
        return 0;
    int r = replace(it, content, old ? &st : NULL, e);
    if (r == 0)
        log_printf(LOG_INFO, "(runner) rendered \"%s\" => \"%s\"",
                   it->source ? it->source : "(dynamic)", it->label ?: it->dest);
    return r < 0 ? r : !same;
}
