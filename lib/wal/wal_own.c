/* Is this a log of ours? Asked before anything is made, changed or removed beside it. */
#include <fcntl.h>

#include "wal/wal_internal.h"
#include "wire/etcd_file.h"

static int look_at(int dirfd, const char *name, enum etcd_file *ret)
{
    cleanup_close int fd = openat(dirfd, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    uint64_t size;

    *ret = ETCD_FILE_NOTHING;
    if (fd < 0)
        return errno == ENOENT ? 0 : -errno;
    return etcd_file_look(fd, ret, &size);
}

/* Names that a new log will write to. */
static int look_at_spares(int dirfd, const char *dir, struct err *e)
{
    static const char *const names[] = {WAL_SPARE_TMP, WAL_SPARE};
    enum etcd_file kind;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        int r = look_at(dirfd, names[i], &kind);
        if (r < 0)
            return err_set(e, r, "read '%s/%s'", dir, names[i]);
        if (kind != ETCD_FILE_NOTHING && kind != ETCD_FILE_LOG)
            return err_set(e, ERR_FORMAT,
                           "'%s/%s' is no file of a log of ours and was not changed; give another "
                           "--data-dir or --wal-dir",
                           dir, names[i]);
    }
    return 0;
}

int wal_look(const char *dir, struct err *e)
{
    cleanup_close int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    cleanup_free struct wal_segment *list = NULL;
    enum etcd_file kind = ETCD_FILE_NOTHING;
    char name[WAL_NAME_MAX];
    size_t n = 0;

    if (fd < 0)
        return errno == ENOENT ? 0 : err_set(e, -errno, "open log '%s'", dir);
    int r = wal_segment_list(fd, &list, &n, e);
    for (size_t i = 0; i < n && r == 0 && kind != ETCD_FILE_LOG; i++) {
        wal_segment_name(list[i].sequence, list[i].first_index, name);
        r = look_at(fd, name, &kind);
        if (r < 0)
            return err_set(e, r, "read '%s/%s'", dir, name);
    }
    if (r < 0 || kind == ETCD_FILE_LOG)
        return r; /* one of ours is enough: the others may be damaged, which wal_open says */
    if (n == 0)
        return look_at_spares(fd, dir, e);
    return err_set(e, ERR_FORMAT,
                   "'%s' holds %s and was not changed; leave it to the program it belongs to and "
                   "give another --data-dir or --wal-dir%s",
                   dir, kind == ETCD_FILE_OTHER_LOG ? "the log of another etcd" : "no log of ours",
                   kind == ETCD_FILE_OTHER_LOG
                       ? ", or take its data over: etcdutl import ITS-DATA-DIR --data-dir NEW"
                       : "");
}
