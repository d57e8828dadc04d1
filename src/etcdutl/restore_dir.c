#include "etcdutl/restore_dir.h"

#include <dirent.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/file.h>

#include "base/file.h"
#include "etcd/server/data_dir.h"

/* --- what is there --- */

static int is_of_somebody(const struct dirent *d)
{
    static const char *const names[] = {".", "..", "lost+found", DATA_DIR_UNFINISHED};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(d->d_name, names[i]) == 0)
            return 0;
    return 1;
}

/* How many files others have in dir; -ENOENT when there is none. */
static int count_files(const char *dir)
{
    struct dirent **names = NULL;
    int n = scandir(dir, &names, is_of_somebody, NULL);

    if (n < 0)
        return -errno;
    for (int i = 0; i < n; i++)
        free(names[i]);
    free(names);
    return n;
}

static int refuse(int r, const char *dir, const char *flag, struct err *e)
{
    if (r < 0)
        return err_set(e, r, "read directory '%s'", dir);
    return err_set(e, -EEXIST,
                   "directory '%s' is not empty: a restore needs a new or an empty one, give "
                   "another %s",
                   dir, flag);
}

/* --- making it --- */

/* An empty file, durable. One that is there is good when it is as ours are. */
static int put_sign(const char *path)
{
    cleanup_close int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return -errno;
    return st.st_size ? -EEXIST : file_sync_parent(AT_FDCWD, path);
}

/* None there is good, and one that is not as ours are stays. */
static int take_sign(const char *path)
{
    struct stat st;

    if (lstat(path, &st) < 0 || !S_ISREG(st.st_mode) || st.st_size)
        return 0;
    return unlink(path) < 0 ? -errno : file_sync_parent(AT_FDCWD, path);
}

/* Makes the directories above path that are missing, durably. A failed restore leaves them. */
static int make_parents(const char *path)
{
    cleanup_free char *copy = xstrdup(path);
    const char *parent = dirname(copy);

    if (access(parent, F_OK) == 0 || errno != ENOENT || strcmp(parent, path) == 0)
        return 0;
    int r = make_parents(parent);
    if (r == 0 && mkdir(parent, 0755) < 0 && errno != EEXIST)
        r = -errno;
    return r < 0 ? r : file_sync_parent(AT_FDCWD, parent);
}

/* A new directory has the sign beside it until it has its own. */
static int make_data(struct restore_dir *d, const char *beside, struct err *e)
{
    int r = make_parents(d->data);

    if (r == 0)
        r = put_sign(beside);
    if (r == 0 && mkdir(d->data, 0700) < 0)
        r = -errno;
    d->data_made = r == 0;
    if (r == 0)
        r = file_sync_parent(AT_FDCWD, d->data);
    return r < 0 ? err_set(e, r, "make directory '%s' (and '%s')", d->data, beside) : 0;
}

/* Until it is closed no other restore works here. */
static int lock_data(struct restore_dir *d, struct err *e)
{
    d->lock = open(d->data, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (d->lock < 0)
        return err_set(e, -errno, "open directory '%s'", d->data);
    if (flock(d->lock, LOCK_EX | LOCK_NB) < 0)
        return err_set(e, ERR_IN_USE, "another restore into '%s' is under way", d->data);
    return 0;
}

static int begin_data(struct restore_dir *d, struct err *e)
{
    cleanup_free char *sign = xasprintf("%s/%s", d->data, DATA_DIR_UNFINISHED);
    cleanup_free char *beside = data_dir_sign_beside(d->data);
    cleanup_free char *member = xasprintf("%s/member", d->data);
    bool interrupted = access(sign, F_OK) == 0;
    int n = count_files(d->data);

    if (n != -ENOENT && (n < 0 || n > (interrupted && access(member, F_OK) == 0)))
        return refuse(n, d->data, "--data-dir", e);
    int r = n == -ENOENT ? make_data(d, beside, e) : 0;
    if (r == 0)
        r = lock_data(d, e);
    if (r < 0)
        return r;
    r = put_sign(sign);
    if (r == 0)
        r = take_sign(beside);
    if (r < 0)
        return err_set(e, r, "clear directory '%s'", d->data);
    return file_remove_tree(AT_FDCWD, member, e); /* what an interrupted one has left */
}

int restore_dir_begin(struct restore_dir *d, const char *data, const char *wal_dir, struct err *e)
{
    *d = (struct restore_dir){.data = xstrdup(data), .lock = -1};
    for (size_t n = strlen(data); n > 1 && d->data[n - 1] == '/'; n--)
        d->data[n - 1] = 0;
    if (wal_dir && *wal_dir) {
        int n = count_files(wal_dir);
        if (n != 0 && n != -ENOENT)
            return refuse(n, wal_dir, "--wal-dir", e);
        int r = make_parents(wal_dir);
        if (r < 0)
            return err_set(e, r, "make directory '%s'", wal_dir);
        d->wal_dir = xstrdup(wal_dir);
        d->wal_made = n == -ENOENT;
    }
    return begin_data(d, e);
}

/* --- its end --- */

int restore_dir_finish(struct restore_dir *d, struct err *e)
{
    cleanup_free char *sign = xasprintf("%s/%s", d->data, DATA_DIR_UNFINISHED);
    int r = file_sync_dir(AT_FDCWD, d->data);

    if (r == 0)
        r = take_sign(sign);
    return r < 0 ? err_set(e, r, "finish the restore in '%s'", d->data) : 0;
}

/* A directory that was there stays, but empty. */
static void empty(const char *dir)
{
    struct dirent **names = NULL;
    int n = scandir(dir, &names, is_of_somebody, NULL);

    for (int i = 0; i < n; i++) {
        cleanup_free char *path = xasprintf("%s/%s", dir, names[i]->d_name);
        (void)file_remove_all(AT_FDCWD, path);
        free(names[i]);
    }
    free(names);
}

void restore_dir_undo(struct restore_dir *d)
{
    cleanup_free char *sign = xasprintf("%s/%s", d->data, DATA_DIR_UNFINISHED);

    if (d->wal_dir)
        empty(d->wal_dir);
    if (d->wal_made)
        (void)rmdir(d->wal_dir);
    empty(d->data);
    (void)unlink(sign);
    if (d->data_made)
        (void)rmdir(d->data);
}

void restore_dir_deinit(struct restore_dir *d)
{
    if (d->lock >= 0)
        close(d->lock);
    free(d->data);
    free(d->wal_dir);
}
