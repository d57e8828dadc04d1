#include "etcd/server/data_dir.h"

#include <fcntl.h>

#include "etcd/store/db.h"
#include "wal/wal.h"
#include "wire/etcd_file.h"

char *data_dir_log(const char *data_dir, const char *wal_dir)
{
    return wal_dir && *wal_dir ? xstrdup(wal_dir) : xasprintf("%s/member/wal", data_dir);
}

char *data_dir_sign_beside(const char *data_dir)
{
    size_t n = strlen(data_dir);

    while (n > 1 && data_dir[n - 1] == '/')
        n--;
    return xasprintf("%.*s.restoring", (int)n, data_dir);
}

static char *alone_path(const char *data_dir)
{
    return xasprintf("%s/member/alone", data_dir);
}

bool data_dir_configured_alone(const char *data_dir)
{
    cleanup_free char *path = alone_path(data_dir);

    return access(path, F_OK) == 0;
}

/* Not synced, because every start does it again. */
int data_dir_set_configured_alone(const char *data_dir, bool alone)
{
    cleanup_free char *path = alone_path(data_dir);

    if (!alone)
        return unlink(path) < 0 && errno != ENOENT ? -errno : 0;
    cleanup_close int fd = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    return fd < 0 ? -errno : 0;
}

/* Without this an interrupted restore would begin as an empty member. */
static int look_for_unfinished(const char *data_dir, struct err *e)
{
    cleanup_free char *member = xasprintf("%s/member", data_dir);
    cleanup_free char *within = xasprintf("%s/%s", data_dir, DATA_DIR_UNFINISHED);
    cleanup_free char *beside = data_dir_sign_beside(data_dir);
    const char *sign = access(within, F_OK) == 0                               ? within
                       : access(member, F_OK) < 0 && access(beside, F_OK) == 0 ? beside
                                                                               : NULL;

    if (!sign)
        return 0;
    return err_set(e, ERR_DATA_DAMAGED,
                   "'%s' says that a restore into '%s' was interrupted: run 'etcdutl snapshot "
                   "restore' again, or move both aside to begin with nothing",
                   sign, data_dir);
}

/* The one line that takes it over is worth more than that it is not ours. */
static int look_for_upstream(const char *data_dir, const char *db, struct err *e)
{
    cleanup_close int fd = open(db, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    enum etcd_file kind;
    uint64_t size;

    if (fd < 0 || etcd_file_look(fd, &kind, &size) < 0 || kind != ETCD_FILE_BBOLT)
        return 0; /* db_look says what there is to say */
    return err_set(
        e, ERR_FORMAT,
        "'%s' is the store of another etcd (bbolt format) and was not changed: 'etcdutl "
        "import %s --data-dir NEW' makes a data directory of ours from it; the keys of a "
        "running etcd are copied with 'etcdctl make-mirror'",
        db, data_dir);
}

int data_dir_look(const char *data_dir, const char *wal_dir, enum data_dir_state *ret,
                  struct err *e)
{
    cleanup_free char *db = xasprintf("%s/member/snap/db", data_dir);
    cleanup_free char *wal = data_dir_log(data_dir, wal_dir);
    int r = look_for_unfinished(data_dir, e);

    if (r == 0)
        r = look_for_upstream(data_dir, db, e);
    if (r == 0)
        r = db_look(db, e);
    if (r == 0)
        r = wal_look(wal, e);
    if (r == 0)
        *ret = wal_exists(wal) ? DATA_DIR_BEGUN : DATA_DIR_NEW;
    return r;
}
