#include "base/file.h"

#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <time.h>

#define READ_STEP (64 << 10)
/* The most nested directories that are open at once while a tree is removed. */
#define DEPTH_MAX    64
#define TMP_NAME_MAX 4096
/* A large file is truncated in steps of this size, which a virtual disk discards in about 3 ms. */
#define TRUNCATE_STEP_BYTES ((off_t)4 << 20)

#define LOCK_STEP_MS 10
/* The size limit of a /proc fdinfo file, which has a few lines, and one for each lock on the
 * file. */
#define FDINFO_MAX (1 << 20)

int file_read_fd(int fd, struct buf *out)
{
    for (;;) {
        int r = buf_reserve(out, 1);
        if (r < 0) {
            char more;
            /* The buffer is full, which is no error if the file ends exactly here. */
            ssize_t left = read(fd, &more, 1);
            return left == 0 ? 0 : left < 0 ? -errno : r;
        }
        if (out->cap - out->n < READ_STEP)
            (void)buf_reserve(out, MIN((size_t)READ_STEP, out->max - out->n));
        ssize_t n = read(fd, out->p + out->n, out->cap - out->n);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n < 0 ? -errno : 0;
        out->n += (size_t)n;
    }
}

int file_read(int dirfd, const char *path, struct buf *out)
{
    cleanup_close int fd = openat(dirfd, path, O_RDONLY | O_CLOEXEC);

    return fd < 0 ? -errno : file_read_fd(fd, out);
}

int file_write_fd(int fd, struct slice content)
{
    while (content.n) {
        ssize_t n = write(fd, content.p, content.n);
        if (n < 0 && errno != EINTR)
            return -errno;
        if (n > 0)
            content = slice_skip(content, (size_t)n);
    }
    return 0;
}

int file_write_back(int fd)
{
    const int r = sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);

    return r < 0 && (errno == EIO || errno == ENOSPC || errno == EDQUOT) ? -errno : 0;
}

void file_truncate_in_steps(int fd)
{
    struct stat st;
    off_t size = fstat(fd, &st) == 0 ? st.st_size : 0;

    while (size > 0) {
        size = (size - 1) / TRUNCATE_STEP_BYTES * TRUNCATE_STEP_BYTES;
        if (ftruncate(fd, size) < 0)
            return;
    }
}

/* Only the sole user of a file gets a write lease (fcntl(2)). Whoever opened the file during the
 * lease would cause a signal, so one is chosen that is ignored by default. */
static bool is_sole_user(int fd)
{
    return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0 &&
           fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

void file_close_large(int fd)
{
    struct stat st;

    if (fstat(fd, &st) == 0 && st.st_nlink == 0 && is_sole_user(fd))
        file_truncate_in_steps(fd);
    close(fd);
}

int file_sync_dir(int dirfd, const char *path)
{
    cleanup_close int fd = openat(dirfd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

int file_lock(int fd, unsigned wait_ms)
{
    const struct timespec step = {.tv_nsec = LOCK_STEP_MS * 1000000L};

    for (unsigned waited_ms = 0; flock(fd, LOCK_EX | LOCK_NB) < 0; waited_ms += LOCK_STEP_MS) {
        if (errno != EWOULDBLOCK || waited_ms >= wait_ms)
            return -errno;
        nanosleep(&step, NULL);
    }
    return 0;
}

int file_sync_parent(int dirfd, const char *path)
{
    cleanup_free char *parent = xstrdup(path);
    size_t n = strlen(parent);

    while (n > 1 && parent[n - 1] == '/') /* skip the trailing slashes of a directory's name */
        n--;
    while (n && parent[n - 1] != '/')
        n--;
    parent[n] = 0;
    return file_sync_dir(dirfd, n ? parent : ".");
}

static int write_new(int dirfd, const char *path, struct slice content, mode_t mode)
{
    /* Remove any file that a killed writer has left, or that somebody else has put at this path. */
    (void)unlinkat(dirfd, path, 0);
    cleanup_close int fd = openat(dirfd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0)
        return -errno;
    int r = file_write_fd(fd, content);
    if (r < 0)
        return r;
    return fchmod(fd, mode) < 0 || fsync(fd) < 0 ? -errno : 0;
}

int file_write(int dirfd, const char *path, struct slice content, mode_t mode)
{
    char tmp[TMP_NAME_MAX];

    if (snprintf(tmp, sizeof(tmp), "%s.%d.tmp", path, (int)getpid()) >= (int)sizeof(tmp))
        return -ENAMETOOLONG;
    int r = write_new(dirfd, tmp, content, mode);
    if (r == 0 && renameat(dirfd, tmp, dirfd, path) < 0)
        r = -errno;
    if (r < 0) {
        unlinkat(dirfd, tmp, 0);
        return r;
    }
    return file_sync_parent(dirfd, path);
}

int file_replace_unsynced(int dirfd, const char *from, const char *to)
{
    if (renameat2(dirfd, from, dirfd, to, RENAME_EXCHANGE) == 0)
        return unlinkat(dirfd, from, 0) < 0 ? -errno : 0;
    /* The target does not exist yet, or the file system lacks RENAME_EXCHANGE, so rename
     * plainly. */
    return renameat(dirfd, from, dirfd, to) < 0 ? -errno : 0;
}

int file_make_dirs(int dirfd, const char *path, mode_t mode)
{
    cleanup_free char *copy = xstrdup(path);

    for (char *c = copy + 1; *copy && *c; c++) {
        if (*c != '/')
            continue;
        *c = 0;
        if (mkdirat(dirfd, copy, mode) < 0 && errno != EEXIST)
            return -errno;
        *c = '/';
    }
    return mkdirat(dirfd, copy, mode) < 0 && errno != EEXIST ? -errno : 0;
}

/* Linux tells the mount of a descriptor in /proc since 3.15, and by statx since 5.8. */
static int read_mount_id(int fd, uint64_t *ret)
{
    static const char label[] = "\nmnt_id:";
    cleanup_free char *path = xasprintf("/proc/self/fdinfo/%d", fd);
    cleanup_buf struct buf text;

    buf_init(&text, FDINFO_MAX);
    int r = file_read(AT_FDCWD, path, &text);
    if (r < 0 && r != -ENOENT)
        return r;
    const char *line = strstr(buf_cstr(&text), label);
    if (!line)
        return -ENOSYS;
    *ret = strtoull(line + strlen(label), NULL, 10);
    return 0;
}

static int mount_id(int fd, uint64_t *ret)
{
    struct statx st;

    /* QEMU's user mode passes on the kernel's mask, but gives 0 for every mount. */
    if (statx(fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) < 0 || !(st.stx_mask & STATX_MNT_ID) ||
        st.stx_mnt_id == 0)
        return read_mount_id(fd, ret);
    *ret = st.stx_mnt_id;
    return 0;
}

struct dirent *file_next_entry(DIR *dir, int *failure)
{
    for (;;) {
        errno = 0;
        struct dirent *entry = readdir(dir);
        if (!entry && *failure == 0)
            *failure = -errno;
        if (!entry || (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0))
            return entry;
    }
}

/* Mounts are compared, not devices: a bind mount has the device of the file system it shows. */
int file_open_subdir(int dirfd, const char *name)
{
    cleanup_close int fd = openat(dirfd, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    uint64_t outer = 0, inner = 0;

    if (fd < 0)
        return -errno;
    int r = mount_id(dirfd, &outer);
    if (r == 0)
        r = mount_id(fd, &inner);
    return r < 0 ? r : inner != outer ? -EXDEV : take_fd(&fd);
}

/* Removing a folder. */
struct removal {
    dev_t dev;      /* the tree's file system, which the removal never leaves */
    int top;        /* the directory that is being removed */
    bool moved;     /* directories that were nested too deeply have been moved into top */
    unsigned names; /* a counter for the new names of moved directories */
    int failure;    /* the first failure, which e describes */
    struct err *e;
};

/* Keeps the first failure. dir is the path of the folder that holds name: empty, or with a slash at
 * its end. The kernel refuses to unlink a mount point with EBUSY. */
static void fail(struct removal *r, int code, const char *dir, const char *name)
{
    const char *why = code == -EXDEV    ? "it is a mount point"
                      : code == -EBUSY  ? "it is a mount point, or in use"
                      : code == -ENOSYS ? "without statx or /proc, mount points cannot be detected"
                                        : NULL;

    if (r->failure < 0 || code == -ENOENT)
        return;
    r->failure = why ? err_say(r->e, code, "remove '%s%s': %s", dir, name, why)
                     : err_set(r->e, code, "remove '%s%s'", dir, name);
}

static void remove_entry(struct removal *r, int dirfd, const char *dir, const char *name,
                         unsigned depth);

/* Gives the owner full access to a directory, because a user other than root could not empty it
 * otherwise. */
static void open_up(int fd)
{
    struct stat st;

    if (fstat(fd, &st) == 0 && (st.st_mode & 0700) != 0700)
        (void)fchmod(fd, (st.st_mode | 0700) & 07777);
}

/* Empties the directory that fd refers to, and closes fd. dir and name together are its path. */
static void remove_content(struct removal *r, int fd, const char *dir, const char *name,
                           unsigned depth)
{
    cleanup_free char *path = xasprintf("%s%s%s", dir, name, strchr(name, '/') ? "" : "/");
    struct dirent *entry;

    open_up(fd);
    DIR *d = fdopendir(fd);
    if (!d) {
        fail(r, -errno, dir, name);
        close(fd);
        return;
    }
    do {
        if (depth == 0) {
            r->moved = false;
            rewinddir(d);
        }
        while ((entry = readdir(d)))
            if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
                remove_entry(r, fd, path, entry->d_name, depth + 1);
    } while (depth == 0 && r->moved && r->failure == 0);
    closedir(d);
}

/* Moves a directory that is nested deeper than DEPTH_MAX into the top directory, where the next
 * pass finds it. A tree of any depth can thus be removed. */
static int bring_up(struct removal *r, int dirfd, const char *name)
{
    char up[64];

    do {
        snprintf(up, sizeof(up), ".removed-%u", r->names++);
        if (renameat(dirfd, name, r->top, up) == 0) {
            r->moved = true;
            return 0;
        }
        /* the name is taken; try the next */
    } while (errno == ENOTEMPTY || errno == EEXIST || errno == ENOTDIR);
    return -errno;
}

static int remove_folder(struct removal *r, int dirfd, const char *dir, const char *name,
                         unsigned depth)
{
    cleanup_close int fd = file_open_subdir(dirfd, name);
    struct stat st;

    if (fd < 0 || fstat(fd, &st) < 0)
        return fd < 0 ? fd : -errno;
    if (depth == 0) {
        r->dev = st.st_dev;
        r->top = fd;
    }
    /* A btrfs subvolume is on another device without being a mount point. */
    if (st.st_dev != r->dev)
        return -EXDEV;
    if (depth > DEPTH_MAX)
        return bring_up(r, dirfd, name);
    remove_content(r, take_fd(&fd), dir, name, depth);
    return unlinkat(dirfd, name, AT_REMOVEDIR) < 0 ? -errno : 0;
}

static void remove_entry(struct removal *r, int dirfd, const char *dir, const char *name,
                         unsigned depth)
{
    int result = unlinkat(dirfd, name, 0) < 0 ? -errno : 0;

    if (result == -EISDIR || result == -EPERM) {
        int as_folder = remove_folder(r, dirfd, dir, name, depth);
        result = as_folder == -ENOTDIR ? result : as_folder;
    }
    if (result < 0)
        fail(r, result, dir, name);
}

int file_remove_tree(int dirfd, const char *path, struct err *e)
{
    struct removal r = {.e = e};
    size_t end = strlen(path), start;

    while (end && path[end - 1] == '/')
        end--;
    for (start = end; start && path[start - 1] != '/';)
        start--;
    /* "/", "." and ".." could be emptied, but never removed. */
    if (*path && end - start <= 2 && strspn(path + start, ".") == end - start)
        return err_say(e, -EINVAL, "remove '%s': the path does not end with a name", path);
    cleanup_free char *dir = xasprintf("%.*s", (int)start, path);
    cleanup_close int parent = openat(dirfd, start ? dir : ".", O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (parent < 0)
        fail(&r, -errno, "", path);
    else
        remove_entry(&r, parent, dir, path + start, 0);
    return r.failure;
}

int file_remove_all(int dirfd, const char *path)
{
    return file_remove_tree(dirfd, path, NULL);
}
