/*
 * root: the file system that the runner looks at, which is its own or the directory of an image.
 *
 * Every path is opened here. In an image the kernel resolves it as if that directory were "/", so
 * neither ".." nor a symbolic link leads out. Functions return 0 or a negated errno.
 * Only on a live target, walk.h opens the paths whose links have to be checked.
 */
#ifndef RUNNER_ROOT_H
#define RUNNER_ROOT_H

#include <glob.h>
#include <limits.h>

#include "base/arena.h"
#include "base/file.h"

/* From now on, paths are resolved in this directory, and the target is not live. */
int root_set(const char *path, struct err *e);
bool root_is_live(void);

/* Returns a descriptor, which is close-on-exec. */
int root_open(const char *path, int flags);
/* Opens a regular file or /dev/null. A directory gives -EISDIR. Anything else gives -EINVAL without
 * being opened, because a pipe would block and a device may act on it. */
int root_open_file(const char *path);
/* Returns 0 for what root_open_file opens, and otherwise its error. */
int root_check_readable(const struct stat *st);
int root_stat(const char *path, bool follow, struct stat *ret);
int root_realpath(const char *path, char ret[PATH_MAX]);
/* Appends the whole file to `out`. It gives -EFBIG if that has no room. */
int root_read(const char *path, struct buf *out);
int root_read_fd(int fd, struct buf *out);
/* Sets the error message for r, a result of root_open_file or root_read, and returns r. */
int root_fail_read(int r, const char *path, struct err *e);
/* Reads a file into the arena, with a NUL after it. A missing file is empty, with ret->p NULL. */
int root_read_optional(struct arena *a, const char *path, struct slice *ret, struct err *e);
/* Finds the paths that match, sorted. A directory that cannot be read is a failure, and no match is
 * not. After -EACCES, the result has what could be found. The caller calls globfree in any case. */
int root_glob(const char *pattern, glob_t *ret);

/* Whether a result means that there is no such file. */
static inline bool root_is_absent(int r)
{
    return r == -ENOENT || r == -ENOTDIR;
}

#endif
