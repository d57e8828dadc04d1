/*
 * file: whole files and folders, as programs that work on a data directory need them.
 *
 * Paths are relative to dirfd (AT_FDCWD: to the working directory). What is written appears at once
 * and whole: a temporary name, fsync, rename, fsync of the folder. Folders are removed by
 * descriptors, never through symbolic links or into mounts.
 */
#ifndef BASE_FILE_H
#define BASE_FILE_H

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>

#include "base/buf.h"
#include "base/err.h"

/* Appends the whole file to out. 0; a negated errno; -ENOBUFS when it is larger than out may grow.
 */
int file_read(int dirfd, const char *path, struct buf *out);
/* The same of an open descriptor, from where it stands. */
int file_read_fd(int fd, struct buf *out);
/* Replaces or makes the file. mode is exact (no umask). 0 or a negated errno; then nothing changed.
 */
int file_write(int dirfd, const char *path, struct slice content, mode_t mode);
/* Gives a new file the name of another, which may exist: at once and whole, but without any sync.
 * A plain rename over a file makes ext4 write the new one out first, and wait where the disk is
 * busy. For what is worth nothing after the machine has stopped. 0 or a negated errno. */
int file_replace_unsynced(int dirfd, const char *from, const char *to);
/* All of it, through short writes and interruptions. */
int file_write_fd(int fd, struct slice content);
/* Has the disk begin to write what has changed in the file, once it has written what the last call
 * gave it. Called every few megabytes, it keeps the final sync of a large file from holding up the
 * syncs of other files. It makes nothing durable. Returns 0, or -EIO, -ENOSPC or -EDQUOT, which
 * that sync would not report again. */
int file_write_back(int fd);
/* Empties a file from its end, a few megabytes at a time. Freeing a large file at once can keep the
 * disk from all syncs for a tenth of a second. It gives up at the first failure. */
void file_truncate_in_steps(int fd);
/* Closes a descriptor that is open for writing and has no duplicate. If that frees the file,
 * because it has no name and is not open elsewhere, it is first emptied in steps. So the
 * removal of its name has to be durable, unless the file is worthless after a crash. */
void file_close_large(int fd);
/* Makes the folder and its missing parents, each with this mode less the umask. One that is there
 * is good. */
int file_make_dirs(int dirfd, const char *path, mode_t mode);
/* Opens the folder of that name in the open folder dirfd (not AT_FDCWD), for a walk that must not
 * leave its mount. The descriptor, or a negated errno: -EXDEV for a mount point, bind mounts
 * included; -ENOSYS where neither statx nor /proc can tell. Follows no link. */
int file_open_subdir(int dirfd, const char *name);
/* Returns the next entry of a directory other than "." and "..", as readdir does, or NULL if there
 * is none. If that is because the directory cannot be read, *failure becomes the negated errno,
 * unless it holds another result than 0 already. */
struct dirent *file_next_entry(DIR *dir, int *failure);
/* Removes a file or a folder with all it holds, also from folders that are read-only for their
 * owner. Follows no link. A mount point, at path itself or below it, is a failure and keeps all its
 * content: -EXDEV for a folder, -EBUSY for a file. What is not there is good. The first failure is
 * returned, with its path in e, after removing what could be. */
int file_remove_tree(int dirfd, const char *path, struct err *e);
/* The same without a message, for what the program itself has just made. */
int file_remove_all(int dirfd, const char *path);
/* Takes the lock (flock) of an open file or folder for its descriptor alone. Waits that long for
 * somebody else to let it go: a process that was killed has its locks until the kernel has taken
 * back its memory. 0; -EWOULDBLOCK: somebody else keeps it; or another negated errno. */
int file_lock(int fd, unsigned wait_ms);
#define FILE_LOCK_WAIT_MS 3000 /* for a server that starts where another has just ended */
/* fsync of a folder, so that renames in it last. */
int file_sync_dir(int dirfd, const char *path);
/* The same of the folder that the file or folder at path lies in: its name lasts. */
int file_sync_parent(int dirfd, const char *path);

#endif
