#include "runner/root.h"

#include <dirent.h>
#include <linux/openat2.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>

#include "runner/message.h"

/* openat2 is tried this often, since it gives up if anything on the machine is renamed
 * meanwhile. */
#define OPEN_TRIES 100

static int image = -1;

int root_set(const char *path, struct err *e)
{
    image = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (image < 0)
        return err_set(e, -errno, "open the directory '%s'", path);
    cleanup_close int fd = root_open("/", O_PATH);
    if (fd < 0)
        return err_set(e, fd, "look into '%s', which needs Linux 5.6", path);
    /* An empty directory is refused. It may be a mount point without its mount, in which every test
     * that something is absent would pass. */
    glob_t found;
    const bool is_empty = root_glob("/*", &found) == 0 && found.gl_pathc == 0;
    globfree(&found);
    return is_empty ? err_say(e, -ENOENT, "the directory '%s' is empty", path) : 0;
}

bool root_is_live(void)
{
    return image < 0;
}

int root_open(const char *path, int flags)
{
    const struct open_how how = {.flags = (unsigned)flags | O_CLOEXEC,
                                 .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
    int fd, tries = 0;

    do
        fd = image < 0 ? open(path, flags | O_CLOEXEC)
                       : (int)syscall(SYS_openat2, image, path, &how, sizeof how);
    while (fd < 0 && errno == EAGAIN && ++tries < OPEN_TRIES);
    return fd < 0 ? -errno : fd;
}

int root_stat(const char *path, bool follow, struct stat *ret)
{
    cleanup_close int fd = root_open(path, O_PATH | (follow ? 0 : O_NOFOLLOW));

    if (fd < 0)
        return fd;
    return fstat(fd, ret) < 0 ? -errno : 0;
}

int root_check_readable(const struct stat *st)
{
    if (S_ISREG(st->st_mode) || (S_ISCHR(st->st_mode) && st->st_rdev == makedev(1, 3)))
        return 0;
    return S_ISDIR(st->st_mode) ? -EISDIR : -EINVAL;
}

int root_open_file(const char *path)
{
    struct stat st = {0};
    int r = root_stat(path, true, &st) ?: root_check_readable(&st);

    if (r < 0)
        return r;
    cleanup_close int fd = root_open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY);
    if (fd < 0)
        return fd;
    r = fstat(fd, &st) < 0 ? -errno : root_check_readable(&st);
    return r < 0 ? r : take_fd(&fd);
}

static int path_of(int fd, char ret[PATH_MAX])
{
    char link[32];

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t n = readlink(link, ret, PATH_MAX - 1);
    if (n < 0)
        return errno == ENOENT ? -ENOSYS : -errno;
    ret[n] = 0;
    return 0;
}

int root_realpath(const char *path, char ret[PATH_MAX])
{
    char top[PATH_MAX] = "", full[PATH_MAX] = "";

    if (image < 0)
        return realpath(path, ret) ? 0 : -errno;
    cleanup_close int fd = root_open(path, O_PATH);
    const int r = fd < 0 ? fd : path_of(image, top) ?: path_of(fd, full);
    if (r < 0)
        return r;
    const size_t n = strcmp(top, "/") == 0 ? 0 : strlen(top);
    if (strncmp(full, top, n) != 0)
        return -EXDEV;
    snprintf(ret, PATH_MAX, "%s", full[n] ? full + n : "/");
    return 0;
}

int root_read_fd(int fd, struct buf *out)
{
    const int r = file_read_fd(fd, out);

    return r == -ENOBUFS ? -EFBIG : r;
}

int root_read(const char *path, struct buf *out)
{
    cleanup_close int fd = root_open_file(path);

    return fd < 0 ? fd : root_read_fd(fd, out);
}

int root_fail_read(int r, const char *path, struct err *e)
{
    return r == -EINVAL ? err_say(e, r, "%s is not a regular file that can be read", path)
                        : err_set(e, r, "%s", path);
}

int root_read_optional(struct arena *a, const char *path, struct slice *ret, struct err *e)
{
    cleanup_buf struct buf text;

    *ret = SLICE_EMPTY;
    buf_init(&text, RUNNER_BODY_MAX);
    const int r = root_read(path, &text);
    if (r < 0)
        return root_is_absent(r) ? 0 : root_fail_read(r, path, e);
    const char *copy = arena_dup(a, text.p, text.n);
    if (!copy)
        return err_set(e, -ENOMEM, "read %s", path);
    *ret = slice_of(copy, text.n);
    return 0;
}

/*
 * glob(3) takes a failure of stat for a missing file, and its callbacks have no context. So they
 * note a real failure here. ESRCH comes from /proc, for a process that has just ended.
 */
static int glob_failure;

static int note_failure(int r)
{
    if (r < 0 && !root_is_absent(r) && r != -ELOOP && r != -ESRCH &&
        (!glob_failure || glob_failure == -EACCES))
        glob_failure = r;
    errno = -r;
    return r < 0 ? -1 : 0;
}

static void *glob_opendir(const char *path)
{
    const int fd = root_open(path, O_RDONLY | O_DIRECTORY);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);

    if (!dir)
        note_failure(fd < 0 ? fd : -errno);
    if (!dir && fd >= 0)
        close(fd);
    return dir;
}

static struct dirent *glob_readdir(void *dir)
{
    errno = 0;
    struct dirent *entry = readdir(dir);
    if (!entry)
        note_failure(-errno);
    return entry;
}

static void glob_closedir(void *dir)
{
    closedir(dir);
}

static int glob_stat(const char *path, struct stat *st)
{
    return note_failure(root_stat(path, true, st));
}

static int glob_lstat(const char *path, struct stat *st)
{
    return note_failure(root_stat(path, false, st));
}

int root_glob(const char *pattern, glob_t *ret)
{
    *ret = (glob_t){.gl_opendir = glob_opendir,
                    .gl_readdir = glob_readdir,
                    .gl_closedir = glob_closedir,
                    .gl_stat = glob_stat,
                    .gl_lstat = glob_lstat};
    glob_failure = 0;
    const int r = glob(pattern, GLOB_ALTDIRFUNC, NULL, ret);
    return glob_failure ?: r == 0 || r == GLOB_NOMATCH ? 0 : -ENOMEM;
}
